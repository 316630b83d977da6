/** Stores that read the whole state of a lock, and replace it only if it is unchanged. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { CasLocks } from '../../../../src/stores/shared/cas/cas-locks.js';
import {
  type Holder,
  type Place,
  QueuedLock,
} from '../../../../src/stores/shared/cas/queued-lock.js';

const [holder, waiter, other] = ['a'.repeat(32), 'b'.repeat(32), 'c'.repeat(32)];
const now = 1_800_000_000_000;
const patience = 2_000;

/** A store with one lock and a clock that stands still. The first `failures` swaps fail. */
function storeOfOne(failures = 0, doubt = 0) {
  let state: { fence: number; holders: [string, Holder][]; queue: [string, Place][] } = {
    fence: 0,
    holders: [],
    queue: [],
  };
  const seen = {
    time: now,
    reads: 0,
    swaps: 0,
    get state() {
      return state;
    },
  };
  const locks = new CasLocks(300, async () => {
    seen.reads += 1;
    const { fence, holders, queue } = structuredClone(state);
    const lock = new QueuedLock(holders, queue, doubt);
    const swap = async (fence: number) => {
      seen.swaps += 1;
      if (seen.swaps <= failures) return false;
      state = { fence, holders: [...lock.holders], queue: [...lock.queue] };
      return true;
    };
    return { lock, now: seen.time, fence, swap };
  });
  return { locks, seen };
}

test('a lock that another client changes meanwhile is read again', async () => {
  const { locks, seen } = storeOfOne(2);
  const attempt = await locks.acquire('import', holder, 60_000, 1);
  assert.deepEqual(attempt, { granted: true, fence: now * 1_000 });
  assert.deepEqual([seen.reads, seen.swaps], [3, 3]);
});

test('a lock that changes each time is an error within the time limit', async () => {
  const { locks } = storeOfOne(Infinity);
  await assert.rejects(locks.acquire('import', holder, 60_000, 1), /at once|no answer within 300/);
});

test('a request that changes nothing only reads', async () => {
  const { locks, seen } = storeOfOne();
  await locks.acquire('import', holder, 60_000, 1);
  assert.equal((await locks.acquire('import', waiter, 60_000, 1)).granted, false);
  assert.equal(await locks.extend('import', waiter, 60_000), false);
  assert.equal(await locks.release('import', waiter), false);
  assert.deepEqual([seen.reads, seen.swaps], [4, 1]);
});

test('a process that polls learns how many are before it, and keeps its place without a write', async () => {
  const { locks, seen } = storeOfOne();
  const ask = async (token: string) => {
    const attempt = await locks.acquire('import', token, 60_000, 1, patience);
    assert.ok(!attempt.granted && Number(attempt.placeFor) >= patience);
    return attempt.ahead;
  };
  await locks.acquire('import', holder, 60_000, 1);
  assert.deepEqual([await ask(waiter), await ask(other)], [0, 1]);
  assert.equal(seen.swaps, 3);
  seen.time += patience;
  assert.deepEqual([await ask(waiter), await ask(other)], [0, 1]);
  assert.equal(seen.swaps, 3);
  seen.time += 1;
  assert.equal(await ask(waiter), 0);
  assert.equal(seen.swaps, 4);
});

test('if the time is only known roughly, a lock is kept for at least the ttl', async () => {
  const { locks, seen } = storeOfOne(0, 1_500);
  await locks.acquire('import', holder, 60_000, 1);
  const [[, { end }] = ['', { end: 0 }]] = seen.state.holders;
  assert.equal(end, now + 1_500 + 60_000);
});
