/** What a store that swaps locks does with an answer that comes after the time limit. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { pause } from '../../../../src/base/clock.js';
import { tryAcquire } from '../../../../src/index.js';
import type { LockStore } from '../../../../src/store.js';
import { CasLocks } from '../../../../src/stores/shared/cas/cas-locks.js';
import { type Holder, QueuedLock } from '../../../../src/stores/shared/cas/queued-lock.js';
import { useFakeClock } from '../../../support/fake-clock.js';

const clock = useFakeClock();

test('a lock that is read after the time limit is not taken any more', async () => {
  const timeout = 300;
  let swaps = 0;
  const swap = async () => {
    swaps += 1;
    return true;
  };
  const locks = new CasLocks(timeout, async () => {
    await pause(timeout + 100);
    return { lock: new QueuedLock(), now: clock.wall(), fence: 0, swap };
  });
  const attempt = locks.acquire('import', 'a'.repeat(32), 60_000, 1);
  await assert.rejects(clock.passing(attempt), /too slow/);
  await clock.advance(1_000);
  assert.equal(swaps, 0);
});

test('after an outage, requests that have timed out do not keep out new ones', async () => {
  const timeout = 300;
  let endOutage = () => {};
  const outage = new Promise<void>((resolve) => (endOutage = resolve));
  const locks = new CasLocks(timeout, async () => {
    await outage;
    return { lock: new QueuedLock(), now: clock.wall(), fence: 0, swap: async () => true };
  });
  const ask = () => locks.acquire('import', 'a'.repeat(32), 60_000, 1);
  const during = Promise.allSettled(Array.from({ length: 20 }, ask));
  await clock.advance(timeout);
  endOutage();
  const start = clock.monotonic();
  assert.equal((await clock.passing(ask())).granted, true);
  assert.ok(clock.monotonic() - start < timeout);
  assert.ok((await during).every(({ status }) => status === 'rejected'));
});

test('a swap that is only carried out long after the time limit leaves no lock behind', async () => {
  const timeout = 300;
  let state: { fence: number; holders: [string, Holder][] } = { fence: 0, holders: [] };
  let delay = 3 * timeout;
  const locks = new CasLocks(timeout, async () => {
    const found = state;
    const lock = new QueuedLock(structuredClone(found.holders));
    const swap = async (fence: number) => {
      const ms = delay;
      delay = 0;
      await pause(ms);
      if (state !== found) return false;
      state = { fence, holders: [...lock.holders] };
      return true;
    };
    return { lock, now: clock.wall(), fence: found.fence, swap };
  });
  const store: LockStore = {
    timeout,
    acquire: (name, token, ttl) => locks.acquire(name, token, ttl, 1),
    extend: (name, token, ttl) => locks.extend(name, token, ttl),
    release: (name, token) => locks.release(name, token),
  };
  await assert.rejects(clock.passing(tryAcquire(store, 'import')), /no answer within 300/);
  await clock.eventually('the lock is taken', () => state.fence > 0);
  await clock.eventually('the lock is given back', () => state.holders.length === 0);
});
