/** Cases about `watch`, which wakes waiting processes. */
import assert from 'node:assert/strict';
import { type Case, type Context, eventually, thief } from '../fixture.js';

async function hold({ other, lock }: Context): Promise<void> {
  assert.equal((await other.acquire(lock, thief, 60_000)).granted, true);
}

async function release({ other, lock }: Context): Promise<void> {
  assert.equal(await other.release(lock, thief), true);
}

export const watching: Case[] = [
  {
    title: 'a release wakes a watcher until its watch is disposed of',
    essential: true,
    requires: ['watchMethod'],
    async run(context) {
      const { store, watch, watchLock } = context;
      if (!watch) return assert.rejects(watchLock(store), 'with `watch: false`, watch must reject');
      const releaseOnce = async () => {
        await hold(context);
        await release(context);
      };
      await releaseOnce();
      let wakes = 0;
      const stopFirst = await watchLock(store, () => {
        wakes += 1;
      });
      await releaseOnce();
      await eventually('the release wakes the watcher', () => wakes > 0);
      await stopFirst();
      const before = wakes;
      let woken = false;
      await watchLock(store, () => {
        woken = true;
      });
      await releaseOnce();
      await eventually('the release wakes the second watcher', () => woken);
      assert.equal(wakes, before, 'a watch that was disposed of must not call wake');
    },
  },
  {
    title: 'a release wakes a watcher that began while the lock was held, and never called acquire',
    essential: true,
    requires: ['watch'],
    async run(context) {
      await hold(context);
      let woken = false;
      await context.watchLock(context.store, () => {
        woken = true;
      });
      await release(context);
      await eventually('the release wakes the watcher', () => woken, 5_000);
    },
  },
];
