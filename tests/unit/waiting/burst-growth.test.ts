/** The bursts through a pool grow while readers fall behind, unless the pool is full. */
import assert from 'node:assert/strict';
import { beforeEach, test } from 'node:test';
import { pause } from '../../../src/base/time/clock.js';
import { type LockStore, locked } from '../../../src/index.js';
import { MemoryStore } from '../../../src/stores/memory/index.js';
import { QuorumStore } from '../../../src/stores/quorum/index.js';
import { poolCapacity } from '../../../src/stores/redis/clients/capacity.js';
import { answeredAfter, DistantStore } from '../../support/distant-store.js';
import { useFakeClock } from '../../support/fake-clock.js';

const clock = useFakeClock();
const newPool = () =>
  Object.assign(new DistantStore(new MemoryStore()), {
    dlockInternals: { mostTogether: poolCapacity },
  });
let store: ReturnType<typeof newPool>;
beforeEach(() => {
  store = newPool();
  store.fates.x = answeredAfter(60);
});

/** Lets readers arrive at a steady rate, and asserts that all of them read. */
async function read(
  count: number,
  perSecond: number,
  through: LockStore = store,
  names = ['x'],
): Promise<void> {
  const readers = Array.from({ length: count }, async (_, index) => {
    await pause((1_000 * index) / perSecond);
    return locked(through, `${names[index % names.length]}`, () => {}, {
      limit: Infinity,
      wait: 3_000,
    });
  });
  const outcomes = await clock.passing(Promise.all(readers));
  assert.ok(outcomes.every(({ ran }) => ran));
}

const largestBurst = () => Math.max(...store.rounds.splice(0));

test('150 readers a second are all served at 60 ms, although bursts of four would serve only 67', async () => {
  await read(900, 150);
});

test('the readers of several locks all keep up', async () => {
  const names = ['x', 'y', 'z'];
  for (const name of names) store.fates[name] = answeredAfter(60);
  await read(900, 150, store, names);
});

test('bursts stay at four while the readers keep up', async () => {
  await read(20, Infinity);
  assert.equal(largestBurst(), 4);
});

test('bursts double up to 40, and begin at four again after a quiet second', async () => {
  await read(400, Infinity);
  assert.deepEqual([...new Set(store.rounds)].slice(0, 6), [1, 4, 8, 16, 32, 40]);
  assert.equal(largestBurst(), 40);
  await clock.advance(1_000);
  await read(20, Infinity);
  assert.equal(largestBurst(), 4);
});

for (const [pool, ahead, readers] of [
  ['a small pool', 0, 120],
  ["a small pool that is full of the application's commands", 200, 32],
] as const) {
  test(`bursts stay small in ${pool}`, async () => {
    const freeAt = [0, 0];
    store.fates.x = (send) => {
      const start = Math.max(clock.monotonic() + ahead, Number(freeAt.shift()));
      freeAt.push(start + 40);
      return answeredAfter(start + 40 - clock.monotonic())(send);
    };
    await read(readers, Infinity);
    assert.equal(largestBurst(), 8);
  });
}

test('small bursts do not raise the bound, however long their callers have waited', async () => {
  store.fates.semaphore = answeredAfter(60);
  const work = () => locked(store, 'semaphore', () => pause(100), { limit: 3, wait: 30_000 });
  const backlog = Array.from({ length: 300 }, work);
  await clock.advance(6_000);
  for (let round = 0; round < 8; round++) await read(3, Infinity);
  const first = store.rounds.length;
  await read(100, Infinity);
  const [burst = 0] = store.rounds.slice(first).filter((size) => size > 4);
  assert.ok(burst > 4 && burst <= 10, `the first large burst has ${burst} attempts`);
  await clock.passing(Promise.all(backlog));
});

test('bursts still grow after a failover to a server that is farther away', async () => {
  store.fates.x = (send) => send();
  await read(20, Infinity);
  store.fates.x = answeredAfter(60);
  await read(900, 150);
});

test('the bursts of a quorum grow only if all members allow it', async () => {
  await read(400, Infinity, new QuorumStore([store, newPool()]));
  assert.equal(largestBurst(), 40);
  const fixed = Object.assign(newPool(), {
    dlockInternals: { mostTogether: { oneLock: 4, severalLocks: 4 } },
  });
  await read(150, Infinity, new QuorumStore([store, fixed]));
  assert.equal(largestBurst(), 4);
});
