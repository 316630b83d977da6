/** Cases about repeated requests: they must succeed again, and a repeated acquire must not shorten the lease. */
import assert from 'node:assert/strict';
import { setTimeout as delay } from 'node:timers/promises';
import type { LockStore } from 'dlock-js';
import { assertTaken, type Case, short } from '../fixture.js';
import { assertExpires } from '../timing.js';

const [holder, reader] = ['a'.repeat(32), 'b'.repeat(32)];
const long = 60_000;

type Acquire = (store: LockStore, lock: string, ttl: number) => Promise<{ granted: boolean }>;

const exclusive: Acquire = (store, lock, ttl) => store.acquire(lock, holder, ttl);

/** Shares the lock with any number of holders. */
const shared: Acquire = async (store, lock, ttl) => {
  if (!store.acquireShared) throw new Error('This needs a store with acquireShared');
  return store.acquireShared(lock, reader, ttl, Infinity);
};

export const repeats: Case[] = [
  {
    title: 'a repeated acquire by the holder does not shorten the lease, which still expires',
    essential: true,
    async run({ store, other, lock, step }) {
      const ways = store.acquireShared ? [exclusive, shared] : [exclusive];
      const repeat = async (acquire: Acquire, index: number) => {
        const name = `${lock} ${index}`;
        assert.equal((await acquire(store, name, Math.ceil(long + 3 * step))).granted, true);
        assert.equal((await acquire(store, name, short)).granted, true);
        assert.equal((await acquire(other, name, short)).granted, true);
        await delay(short + 3 * step + 100);
        await assertTaken(other, name);
      };
      await Promise.all(ways.map(repeat));
      for (const acquire of ways) {
        // The lease may last four steps longer than `short`, since the repetition asks for one more.
        await assertExpires({ other, lock, step: (4 * step) / 3 }, async () => {
          assert.equal((await acquire(store, lock, short)).granted, true);
          // One step more, so that a store which lengthens the lease has to write a new expiry.
          assert.equal((await acquire(other, lock, Math.ceil(short + step))).granted, true);
        });
      }
    },
  },
  {
    title: 'extend returns true for the holder, even if the expiry stays the same',
    essential: true,
    async run({ store, other, lock }) {
      assert.equal((await exclusive(store, lock, long)).granted, true);
      for (let round = 0; round < 5; round++) {
        // Some databases report the number of changed rows. That is 0 if the new expiry equals the old one.
        const extensions = [1, 2, 3, 4].map(() => store.extend(lock, holder, long));
        assert.deepEqual(await Promise.all(extensions), [true, true, true, true]);
        assert.equal(await other.extend(lock, holder, long), true);
      }
      assert.equal(await store.release(lock, holder), true);
    },
  },
];
