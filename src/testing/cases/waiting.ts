/** Cases about waiting for a lock. */
import assert from 'node:assert/strict';
import { setTimeout as delay } from 'node:timers/promises';
import { AcquireTimeoutError, acquire, StoreError } from 'dlock-js';
import { type Case, short, slack, takeWhenFree, thief } from '../fixture.js';
import { assertSoon, LateError, Validity } from '../timing.js';

/** Takes the lock as another process would: the waiting callers of this process do not know the holder. */
async function holdElsewhere(store: Parameters<typeof acquire>[0], lock: string, ttl = 60_000) {
  assert.equal((await store.acquire(lock, thief, ttl)).granted, true);
}

export const waiting: Case[] = [
  {
    title: 'a waiter gets a free lock at once, and a held lock after its release',
    essential: true,
    async run({ store, other, lock, meanwhile }) {
      const first = await acquire(store, lock);
      assert.ok(first.held);
      await first.release();

      await holdElsewhere(other, lock);
      const waiting = meanwhile((signal) => acquire(store, lock, { signal }));
      await delay(50);
      assert.equal(await other.release(lock, thief), true);
      const lease = await waiting;
      assert.ok(lease.held);
      assert.equal(await lease.release(), true);
    },
  },
  {
    title: 'a waiter gets the lock soon after it expires',
    essential: true,
    async run({ store, other, lock, step }) {
      const holder = new Validity(short);
      await holdElsewhere(other, lock, short);
      const start = performance.now();
      const lease = await acquire(store, lock);
      assert.ok(holder.mayHaveEnded, 'a held lock was granted');
      await lease.release();
      assertSoon('The wait', start, short + 2 * step);
    },
  },
  {
    title: 'a wait times out on time, and does not block the lock afterwards',
    async run({ store, other, lock }) {
      await holdElsewhere(other, lock);
      // The longer wait gives a slow store enough time for an answer.
      for (const wait of [0, short]) {
        const start = performance.now();
        await assert.rejects(acquire(store, lock, { wait }), (error: Error) => {
          if (error instanceof StoreError && performance.now() - start > 0.9 * short) {
            throw new LateError('The store did not answer during the wait', { cause: error });
          }
          assert.ok(error instanceof AcquireTimeoutError);
          assert.ok(error.message.includes(`${wait} ms`));
          return true;
        });
        const waited = performance.now() - start;
        assert.ok(
          waited >= wait - 2,
          `the wait must last ${wait} ms, but ended after ${waited} ms`,
        );
        assertSoon('The wait', start, wait + slack);
      }
      await other.release(lock, thief);
      await other.release(lock, await takeWhenFree(other, lock, thief));
    },
  },
];
