/** Cases about a restart of the server, for stores that keep their locks. */
import assert from 'node:assert/strict';
import { setTimeout as delay } from 'node:timers/promises';
import type { LockStore } from 'dlock-js';
import { type Case, short, takeWhenFree, thief } from '../fixture.js';

const [holder, reader] = ['a'.repeat(32), 'b'.repeat(32)];
const long = 60_000;
/** How long a client may take to reconnect, in milliseconds. */
const reconnectLimit = 15_000;

/** Repeats a request until the client has reconnected, and returns the answer. */
async function whenReconnected<T>(request: () => Promise<T>): Promise<T> {
  const end = performance.now() + reconnectLimit;
  for (;;) {
    try {
      return await request();
    } catch (error) {
      if (performance.now() > end) throw error;
      await delay(50);
    }
  }
}

/** Asserts that the lock is granted, and returns the fence, if there is one. */
async function assertGranted(store: LockStore, lock: string, token: string, ttl = long) {
  const attempt = await whenReconnected(() => store.acquire(lock, token, ttl));
  assert.equal(attempt.granted, true, `${lock} should be granted to ${token}`);
  return attempt.granted ? attempt.fence : undefined;
}

async function assertRefused(store: LockStore, lock: string): Promise<void> {
  const attempt = await whenReconnected(() => store.acquire(lock, thief, long));
  assert.equal(attempt.granted, false, `${lock} should still be held`);
}

export const persistence: Case[] = [
  {
    title: 'a lock keeps its holder and its fence across a restart, and still expires',
    essential: true,
    async run({ store, lock, restart }) {
      const expiring = `${lock}, expiring`;
      const fence = await assertGranted(store, lock, holder);
      await assertGranted(store, expiring, holder, short);
      const restarted = await restart();
      await assertRefused(restarted, lock);
      assert.equal(await whenReconnected(() => restarted.extend(lock, thief, long)), false);
      assert.equal(await assertGranted(restarted, lock, holder), fence);
      assert.equal(await whenReconnected(() => restarted.extend(lock, holder, long)), true);
      assert.equal(await restarted.release(lock, holder), true);
      const next = await takeWhenFree(restarted, expiring, thief);
      assert.equal(await restarted.release(expiring, next), true);
    },
  },
  {
    title: 'a released lock is free after a restart, and its next fence, if any, is higher',
    essential: true,
    async run({ store, lock, fence, restart }) {
      const before = await assertGranted(store, lock, holder);
      assert.equal(await store.release(lock, holder), true);
      const restarted = await restart();
      const after = await assertGranted(restarted, lock, reader);
      if (fence)
        assert.ok(
          Number(after) > Number(before),
          `the fence must be above ${before}, but is ${after}`,
        );
      assert.equal(await restarted.release(lock, reader), true);
    },
  },
  {
    title: 'a shared lock keeps all its holders across a restart',
    essential: true,
    requires: ['sharing'],
    async run({ store, lock, restart }) {
      assert.ok(store.acquireShared);
      for (const token of [holder, reader])
        assert.equal((await store.acquireShared(lock, token, long, Infinity)).granted, true);
      const restarted = await restart();
      await assertRefused(restarted, lock);
      for (const token of [holder, reader]) {
        await assertRefused(restarted, lock);
        assert.equal(await restarted.release(lock, token), true);
      }
      await assertGranted(restarted, lock, thief);
      assert.equal(await restarted.release(lock, thief), true);
    },
  },
];
