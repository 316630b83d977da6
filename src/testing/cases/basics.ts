/** Cases about acquiring and releasing a lock. */

import assert from 'node:assert/strict';
import { tryAcquire } from 'dlock-js';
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
    title: 'acquire grants a free lock, and release frees it',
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
    title: 'locks with different names are independent',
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
    title: 'acquire refuses a second token, and leaves the holder and the expiry unchanged',
    essential: true,
    async run({ store, other, lock, step }) {
      const ttl = 60_000;
      const lease = await tryAcquire(store, lock, { ttl, renew: false });
      assert.ok(lease);
      const remaining: number[] = [];
      for (let attempt = 0; attempt < 5; attempt++) {
        const answer = await other.acquire(lock, thief, 3_600_000);
        assert.equal(answer.granted, false, 'a held lock must be refused');
        if (!answer.granted && answer.retryAfter !== undefined) remaining.push(answer.retryAfter);
      }
      for (const ms of remaining)
        assert.ok(
          ms > 0 && ms <= ttl + 2 * step,
          `retryAfter must be above 0 and within the ttl of ${ttl} ms, but is ${ms}`,
        );
      assert.equal(await store.extend(lock, lease.token, ttl), true);
      await lease.release();
    },
  },
  {
    title: 'a lock can be acquired immediately after each release',
    async run({ store, other, lock }) {
      for (let round = 0; round < 10; round++) {
        const lease = await tryAcquire(round % 2 ? store : other, lock);
        assert.ok(lease, `the lock must be free in round ${round}`);
        assert.equal(await lease.release(), true);
      }
    },
  },
  {
    title: 'a repeated release returns false, and the next holder keeps the lock',
    async run({ store, other, lock }) {
      const first = await tryAcquire(store, lock);
      assert.equal(await first?.release(), true);
      const second = await tryAcquire(other, lock);
      assert.ok(second);
      assert.equal(
        await first?.release(),
        true,
        'a second lease.release() must repeat the first result',
      );
      await first?.[Symbol.asyncDispose]();
      assert.equal(await store.release(lock, first?.token ?? ''), false);
      await assertTaken(store, lock);
      assert.equal(await second.release(), true);
    },
  },
  {
    title: 'exactly one of many concurrent calls of tryAcquire gets the lock',
    essential: true,
    async run({ store, other, lock }) {
      const attempts = Array.from({ length: 20 }, (_, index) =>
        tryAcquire(index % 2 ? store : other, lock),
      );
      const leases = (await Promise.all(attempts)).filter((lease) => lease !== null);
      assert.equal(leases.length, 1, 'exactly one caller must get the lock');
      assert.equal(await leases[0]?.release(), true);
    },
  },
  {
    title: 'a repeated acquire by the holder is granted, with the same fence',
    essential: true,
    async run({ store, other, lock, fence }) {
      const first = await store.acquire(lock, 'a'.repeat(32), 60_000);
      const again = await other.acquire(lock, 'a'.repeat(32), 60_000);
      assert.ok(first.granted && again.granted, 'both requests must be granted');
      assert.equal(again.fence, first.fence, 'the fence must stay the same');
      assertFenceAsDeclared(first.fence, fence);
      assert.equal(await store.release(lock, 'a'.repeat(32)), true);
    },
  },
  {
    title: 'tokens that differ in only one digit are told apart',
    async run({ store, other, lock }) {
      const holder = 'c'.repeat(32);
      assert.equal((await store.acquire(lock, holder, 60_000)).granted, true);
      for (const position of [0, 15, 31]) {
        const alike = `${holder.slice(0, position)}d${holder.slice(position + 1)}`;
        assert.equal(
          (await other.acquire(lock, alike, 60_000)).granted,
          false,
          `acquire must refuse ${alike}`,
        );
        assert.equal(await other.extend(lock, alike, 60_000), false, `extend must refuse ${alike}`);
        assert.equal(await other.release(lock, alike), false, `release must refuse ${alike}`);
      }
      assert.equal(await store.release(lock, holder), true);
    },
  },
  {
    title: 'extend and release return false and change nothing, unless the token holds the lock',
    essential: true,
    async run({ store, lock }) {
      assert.equal(await store.extend(lock, thief, 60_000), false, 'only the holder may extend');
      assert.equal(await store.release(lock, thief), false, 'only the holder may release');
      await assertFree(store, lock);
      const lease = await tryAcquire(store, lock);
      assert.equal(await store.extend(lock, thief, 60_000), false, 'only the holder may extend');
      assert.equal(await store.release(lock, thief), false, 'only the holder may release');
      await assertTaken(store, lock);
      assert.equal(await lease?.release(), true);
    },
  },
  {
    title: 'each holder gets a higher fence than the last, or none if the store has no fences',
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
            `the fence must be a safe integer above ${last}, but is ${lease.fence}`,
          );
          last = Number(lease.fence);
        }
        await lease.release();
      }
    },
  },
];
