/** Cases for stores with `releaseAfter`. In these, only a release shortens a lease, so a request may arrive late or twice. */
import assert from 'node:assert/strict';
import { setTimeout as delay } from 'node:timers/promises';
import type { LockStore } from 'dlock-js';
import {
  assertFree,
  assertTaken,
  type Case,
  type Context,
  short,
  takeWhenFree,
  thief,
} from '../fixture.js';
import { assertExpires, Validity } from '../timing.js';

const holder = 'a'.repeat(32);
const long = 60_000;

/** The lock of a case, which `holder` takes with one limit. */
interface Scene extends Context {
  readonly limit: number;
  /** Asserts that `holder` gets the lock. */
  take(store: LockStore, ttl: number): Promise<void>;
}

/** Runs a case on an exclusive lock, and on a shared one if the store has these. */
function withEachLimit(run: (scene: Scene) => Promise<void>): Case['run'] {
  return async (context) => {
    const runWith = (limit: number) => {
      const lock = `${context.lock} ${limit}`;
      const take: Scene['take'] = async (store, ttl) => {
        const attempt = await (limit === 1
          ? store.acquire(lock, holder, ttl)
          : store.acquireShared?.(lock, holder, ttl, limit));
        assert.equal(attempt?.granted, true);
      };
      return run({ ...context, lock, limit, take });
    };
    await Promise.all((context.store.acquireShared ? [1, Infinity] : [1]).map(runWith));
  };
}

/** Asserts that the lock is still taken when a ttl of `short` is over, and then releases it. */
async function assertOutlastsShort({ store, other, lock, step }: Scene): Promise<void> {
  await delay(short + 3 * step + 100);
  await assertTaken(other, lock);
  assert.equal(await store.release(lock, holder), true);
}

export const lateRequests: Case[] = [
  {
    title: 'extend with a shorter ttl does not shorten a lease',
    essential: true,
    run: withEachLimit(async (scene) => {
      const { store, other, lock, limit } = scene;
      await scene.take(store, long);
      assert.equal(await other.extend(lock, holder, short, limit), true);
      await assertOutlastsShort(scene);
    }),
  },
  {
    title: 'a repeated acquire by the holder gets its whole ttl',
    essential: true,
    run: withEachLimit(async (scene) => {
      await scene.take(scene.store, short);
      await scene.take(scene.other, long);
      await assertOutlastsShort(scene);
    }),
  },
  {
    title: 'acquire refuses a token that only shares the lock',
    requires: ['sharing'],
    async run({ store, other, lock }) {
      assert.equal((await store.acquireShared?.(lock, thief, long, Infinity))?.granted, true);
      assert.equal((await store.acquireShared?.(lock, holder, long, Infinity))?.granted, true);
      assert.equal((await other.acquire(lock, holder, long)).granted, false);
      for (const token of [thief, holder]) await store.release(lock, token);
    },
  },
  {
    title: 'releaseAfter shortens a lease',
    essential: true,
    run: withEachLimit(async (scene) => {
      const { store, lock, limit } = scene;
      await scene.take(store, long);
      await assertExpires(scene, async () => {
        assert.equal(await store.releaseAfter?.(lock, holder, short, limit), true);
      });
    }),
  },
  {
    title: 'releaseAfter lengthens a lease, and a late renewal does not undo that',
    run: withEachLimit(async (scene) => {
      const { store, other, lock, limit } = scene;
      const validity = new Validity(short);
      await scene.take(store, short);
      validity.expect(await store.releaseAfter?.(lock, holder, long, limit), true);
      assert.equal(await other.extend(lock, holder, short, limit), true);
      await assertOutlastsShort(scene);
    }),
  },
  {
    title: 'releaseAfter returns false and changes nothing, unless the token holds the lock',
    run: withEachLimit(async (scene) => {
      const { store, other, lock, limit } = scene;
      assert.equal(await store.releaseAfter?.(lock, holder, long, limit), false);
      await assertFree(other, lock);
      await scene.take(store, long);
      assert.equal(await other.releaseAfter?.(lock, thief, short, limit), false);
      await assertOutlastsShort(scene);
    }),
  },
  {
    title: 'releaseAfter does not recreate an expired lock',
    async run({ store, other, lock, step }) {
      assert.equal((await store.acquire(lock, holder, short)).granted, true);
      // A second lock shows when the first has expired. Polling the first would replace its expired holder.
      const later = `${lock} later`;
      assert.equal((await store.acquire(later, holder, short + Math.max(step, 100))).granted, true);
      await other.release(later, await takeWhenFree(other, later, thief));
      assert.equal(await store.releaseAfter?.(lock, holder, long), false);
      await assertFree(other, lock);
    },
  },
];
