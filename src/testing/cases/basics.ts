/** Cases about acquiring and releasing a lock. */

import assert from 'node:assert/strict';
import { tryAcquire } from 'dlock-js';
import { asyncDispose } from '../../base/dispose.js';
import { assertFree, assertTaken, type Case, thief } from '../fixture.js';

/** Asserts that a grant has a fence, or has none, as the option `fence` says. */
function assertFenceAsDeclared(fence: number | undefined, isDeclared: boolean): void {
  const message = isDeclared
    ? 'a grant must have a fence; if the store has no fences, pass `fence: false` to testStore'
    : 'with `fence: false`, a grant must have no fence';
  assert.equal(fence !== undefined, isDeclared, message);
}

export const basics: Case[] = [
  {
    title: 'a free lock is taken, and free again after the release',
    essential: true,
    async run({ store, other, lock }) {
      const lease = await tryAcquire(store, lock);
      assert.ok(lease);
      assert.equal(lease.name, lock);
      assert.match(lease.token, /^[0-9a-f]{32}$/);
      assert.equal(lease.held, true);
      await assertTaken(other, lock);
      assert.equal(await lease.release(), true);
      assert.equal(lease.held, false);
      assert.equal(lease.remaining, 0);
      await assertFree(other, lock);
    },
  },
  {
    title: 'two names are independent',
    async run({ store, other, lock }) {
      const one = await tryAcquire(store, `${lock} one`);
      const two = await tryAcquire(other, `${lock} two`);
      assert.ok(one && two);
      assert.equal(await one.release(), true);
      assert.equal(two.held, true);
      await assertTaken(store, two.name);
      await two.release();
    },
  },
  {
    title: 'a second holder is refused, and that changes neither the holder nor its life',
    essential: true,
    async run({ store, other, lock, step }) {
      const ttl = 60_000;
      const lease = await tryAcquire(store, lock, { ttl, renew: false });
      assert.ok(lease);
      const remaining: number[] = [];
      for (let attempt = 0; attempt < 5; attempt++) {
        const answer = await other.acquire(lock, thief, 3_600_000);
        assert.equal(answer.granted, false);
        if (!answer.granted && answer.retryAfter !== undefined) remaining.push(answer.retryAfter);
      }
      for (const ms of remaining) assert.ok(ms > 0 && ms <= ttl + 2 * step, `${ms} of ${ttl}`);
      assert.equal(await store.extend(lock, lease.token, ttl), true);
      await lease.release();
    },
  },
  {
    title: 'taken again at once after a release, ten times',
    async run({ store, other, lock }) {
      for (let round = 0; round < 10; round++) {
        const lease = await tryAcquire(round % 2 ? store : other, lock);
        assert.ok(lease, `round ${round}`);
        assert.equal(await lease.release(), true);
      }
    },
  },
  {
    title: 'released twice: harmless, and the next holder keeps the lock',
    async run({ store, other, lock }) {
      const first = await tryAcquire(store, lock);
      assert.equal(await first?.release(), true);
      const second = await tryAcquire(other, lock);
      assert.ok(second);
      assert.equal(await first?.release(), true, 'answers what the first call did');
      await first?.[asyncDispose]();
      assert.equal(await store.release(lock, first?.token ?? ''), false);
      await assertTaken(store, lock);
      assert.equal(await second.release(), true);
    },
  },
  {
    title: 'of many attempts at the same moment one wins',
    essential: true,
    async run({ store, other, lock }) {
      const attempts = Array.from({ length: 20 }, (_, index) =>
        tryAcquire(index % 2 ? store : other, lock),
      );
      const leases = (await Promise.all(attempts)).filter((lease) => lease !== null);
      assert.equal(leases.length, 1);
      assert.equal(await leases[0]?.release(), true);
    },
  },
  {
    title: 'a token that holds the lock is granted again, with the same fence',
    essential: true,
    async run({ store, other, lock, fence }) {
      const first = await store.acquire(lock, 'a'.repeat(32), 60_000);
      const again = await other.acquire(lock, 'a'.repeat(32), 60_000);
      assert.ok(first.granted && again.granted);
      assert.equal(again.fence, first.fence);
      assertFenceAsDeclared(first.fence, fence);
      assert.equal(await store.release(lock, 'a'.repeat(32)), true);
    },
  },
  {
    title: 'tokens that differ in one digit are two holders',
    async run({ store, other, lock }) {
      const holder = 'c'.repeat(32);
      assert.equal((await store.acquire(lock, holder, 60_000)).granted, true);
      for (const place of [0, 15, 31]) {
        const alike = `${holder.slice(0, place)}d${holder.slice(place + 1)}`;
        assert.equal((await other.acquire(lock, alike, 60_000)).granted, false, alike);
        assert.equal(await other.extend(lock, alike, 60_000), false, alike);
        assert.equal(await other.release(lock, alike), false, alike);
      }
      assert.equal(await store.release(lock, holder), true);
    },
  },
  {
    title: 'only the owner extends or releases, and a free lock stays free',
    essential: true,
    async run({ store, lock }) {
      assert.equal(await store.extend(lock, thief, 60_000), false);
      assert.equal(await store.release(lock, thief), false);
      await assertFree(store, lock);
      const lease = await tryAcquire(store, lock);
      assert.equal(await store.extend(lock, thief, 60_000), false);
      assert.equal(await store.release(lock, thief), false);
      await assertTaken(store, lock);
      assert.equal(await lease?.release(), true);
    },
  },
  {
    title: 'fences strictly grow from holder to holder, or there are none',
    essential: true,
    async run({ store, other, lock, fence }) {
      let last = 0;
      for (let round = 0; round < 10; round++) {
        const lease = await tryAcquire(round % 2 ? store : other, lock);
        assert.ok(lease);
        assertFenceAsDeclared(lease.fence, fence);
        if (fence) {
          assert.ok(
            Number.isSafeInteger(lease.fence) && Number(lease.fence) > last,
            `${lease.fence}`,
          );
          last = Number(lease.fence);
        }
        await lease.release();
      }
    },
  },
];
