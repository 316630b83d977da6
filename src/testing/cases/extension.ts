/** Cases about extending a lease. */
import assert from 'node:assert/strict';
import { LeaseLostError, tryAcquire } from 'dlock-js';
import { assertFree, type Case, short, takeWhenFree, thief } from '../fixture.js';
import { assertExpires, shortLease } from '../timing.js';

export const extension: Case[] = [
  {
    title: 'extend sets the expiry to ttl from now, even if that shortens the lease',
    essential: true,
    async run({ store, other, lock, step }) {
      const lease = await tryAcquire(store, lock, { ttl: 30_000, renew: false });
      assert.ok(lease);
      await lease.extend(60_000);
      assert.ok(lease.remaining > 30_000 && lease.remaining <= 60_000);
      await lease.extend();
      assert.ok(lease.remaining > 30_000 && lease.remaining <= 60_000);
      await assertExpires({ other, lock, step }, async () => {
        assert.equal(await store.extend(lock, lease.token, short), true);
      });
      assert.equal(await lease.release(), false);
    },
  },
  {
    title: 'extend does not recreate an expired lock',
    essential: true,
    async run({ store, other, lock }) {
      const lease = await shortLease(store, lock);
      await takeWhenFree(other, lock, thief);
      await other.release(lock, thief);
      await assert.rejects(lease.extend(), LeaseLostError);
      assert.equal(await store.extend(lock, lease.token, 60_000), false);
      await assertFree(other, lock);
    },
  },
  {
    title: 'extend fails if another token has taken the lock, and leaves the expiry unchanged',
    essential: true,
    async run({ store, other, lock, step }) {
      const lease = await tryAcquire(store, lock, { ttl: 60_000 });
      assert.ok(lease);
      assert.equal(await other.release(lock, lease.token), true);
      assert.equal((await other.acquire(lock, thief, 20_000)).granted, true);
      await assert.rejects(lease.extend(), LeaseLostError);
      assert.equal(lease.held, false);
      assert.equal(lease.signal.aborted, true);
      const attempt = await store.acquire(lock, 'a'.repeat(32), 60_000);
      assert.equal(attempt.granted, false);
      if (!attempt.granted) assert.ok((attempt.retryAfter ?? 0) <= 20_000 + 3 * step);
      assert.equal(await other.release(lock, thief), true);
    },
  },
];
