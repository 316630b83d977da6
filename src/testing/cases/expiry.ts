/** Cases about locks that expire. */

import assert from 'node:assert/strict';
import type { Lease } from 'dlock-js';
import { asyncDispose } from '../../base/dispose.js';
import { assertFree, assertTaken, type Case, short, takeWhenFree, thief } from '../fixture.js';
import { assertExpires, shortLease } from '../timing.js';

export const expiry: Case[] = [
  {
    title: 'without renewal: free after the ttl, and never before the deadline of the lease',
    essential: true,
    async run(context) {
      let lease: Lease;
      const take = async () => {
        lease = await shortLease(context.store, context.lock);
      };
      await assertExpires(context, take, () => assert.ok(!lease.held, 'two held the lock at once'));
    },
  },
  {
    title: 'released after it expired, while another holds: the other keeps the lock',
    async run({ store, other, lock }) {
      const lease = await shortLease(store, lock);
      await takeWhenFree(other, lock, thief);
      assert.equal(await lease.release(), false);
      await lease[asyncDispose]();
      await assertTaken(store, lock);
      assert.equal(await other.extend(lock, thief, 60_000), true);
      assert.equal(await other.release(lock, thief), true);
    },
  },
  {
    title: 'an expired lock is nobody’s, also before another takes it: not extended, not released',
    essential: true,
    async run({ store, other, lock, step }) {
      const token = 'a'.repeat(32);
      const [extended, released, last] = [`${lock} 1`, `${lock} 2`, `${lock} 3`];
      for (const name of [extended, released]) {
        assert.equal((await store.acquire(name, token, short)).granted, true);
      }
      // Waits for this lock instead of the other two, so that no request touches those after they have expired.
      const longer = short + Math.max(step, 100);
      assert.equal((await store.acquire(last, token, longer)).granted, true);
      await takeWhenFree(other, last, thief);
      assert.equal(await store.extend(extended, token, 60_000), false, 'it was extended');
      assert.equal(await store.release(released, token), false, 'it was released');
      await assertFree(other, extended);
      assert.equal(await other.release(last, thief), true);
    },
  },
];
