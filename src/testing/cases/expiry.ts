/** Cases about locks that expire. */

import assert from 'node:assert/strict';
import type { Lease } from 'dlock-js';
import { assertFree, assertTaken, type Case, short, takeWhenFree, thief } from '../fixture.js';
import { assertExpires, shortLease } from '../timing.js';

export const expiry: Case[] = [
  {
    title: 'a lock that is not renewed expires after its ttl, and no earlier',
    essential: true,
    async run(context) {
      let lease: Lease;
      const take = async () => {
        lease = await shortLease(context.store, context.lock);
      };
      await assertExpires(context, take, () =>
        assert.ok(!lease.held, 'the lock must not be granted while the lease is valid'),
      );
    },
  },
  {
    title: 'releasing an expired lease does not take the lock from its next holder',
    async run({ store, other, lock }) {
      const lease = await shortLease(store, lock);
      const next = await takeWhenFree(other, lock, thief);
      assert.equal(await lease.release(), false);
      await lease[Symbol.asyncDispose]();
      await assertTaken(store, lock);
      assert.equal(await other.extend(lock, next, 60_000), true);
      assert.equal(await other.release(lock, next), true);
    },
  },
  {
    title: 'extend and release return false for an expired lock, even if nobody has taken it since',
    essential: true,
    async run({ store, other, lock, step }) {
      const token = 'a'.repeat(32);
      const [extended, released, last] = [`${lock} 1`, `${lock} 2`, `${lock} 3`];
      for (const name of [extended, released]) {
        assert.equal((await store.acquire(name, token, short)).granted, true);
      }
      // A third lock shows when the first two have expired. Polling those would replace their expired holder.
      const longer = short + Math.max(step, 100);
      assert.equal((await store.acquire(last, token, longer)).granted, true);
      const next = await takeWhenFree(other, last, thief);
      assert.equal(
        await store.extend(extended, token, 60_000),
        false,
        'extend must return false after the expiry',
      );
      assert.equal(
        await store.release(released, token),
        false,
        'release must return false after the expiry',
      );
      await assertFree(other, extended);
      assert.equal(await other.release(last, next), true);
    },
  },
];
