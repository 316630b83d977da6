/** How many attempts may wait for admission. */
import assert from 'node:assert/strict';
import { beforeEach, test } from 'node:test';
import { tryAcquire } from '../../../src/api/acquire.js';
import { pause } from '../../../src/base/time/clock.js';
import { MemoryStore } from '../../../src/stores/memory/index.js';
import { DistantStore, roundTrip } from '../../support/distant-store.js';
import { useFakeClock } from '../../support/fake-clock.js';
import { cut } from '../../support/scripted-store.js';

const clock = useFakeClock();
let store: DistantStore;
let names: number;
let served: number;
let failures: string[];
beforeEach(() => {
  store = new DistantStore(new MemoryStore());
  // The store serves 2,000 attempts a second.
  store.maxAttemptsInFlight = 20;
  [names, served, failures] = [0, 0, []];
});

const attempt = () => tryAcquire(store, `${names++}`, { renew: false });

function call(count: number): void {
  for (let index = 0; index < count; index++)
    attempt().then(
      () => served++,
      (error) => failures.push(error.cause.message),
    );
}

const pending = () => names - served - failures.length;

async function overload(): Promise<void> {
  while (failures.length === 0) {
    call(450);
    await clock.advance(10 * roundTrip);
  }
}

test('a few rushes are served, and so are the callers behind them', async () => {
  store.maxAttemptsInFlight = 200;
  for (const count of [6_000, 3_000, 1_000]) {
    call(count);
    await clock.advance(2 * roundTrip);
  }
  while (pending() > 10) {
    await clock.advance(roundTrip);
    call(1);
  }
  assert.deepEqual(failures, []);
});

test('a rush is served although it arrives over many turns', async () => {
  store.maxAttemptsInFlight = 200;
  while (pending() < 7_000 && failures.length === 0) {
    call(600);
    await clock.advance(roundTrip);
  }
  await clock.advance(400);
  assert.deepEqual([pending(), failures], [0, []]);
});

test('in a lasting overload, the line becomes short, and the store stays busy', async () => {
  await overload();
  store.maxAttemptsInFlight = 200;
  await clock.advance(roundTrip);
  const before = served;
  for (let round = 0; round < 40; round++) {
    call(250);
    await clock.advance(roundTrip);
  }
  assert.ok(pending() <= 1_200, `${pending()}`);
  assert.equal(served - before, 40 * 200);
  assert.equal(failures[0], 'not sent while too many others are waiting: the store is overloaded');

  await clock.advance(100);
  const failed = failures.length;
  call(3_000);
  await clock.advance(200);
  assert.deepEqual([pending(), failures.length], [0, failed]);
});

test('a rush is served right after an overload has ended in an outage', async () => {
  await overload();
  const { acquire } = store;
  store.acquire = () => pause(6_000).then(() => Promise.reject(cut));
  await clock.advance(7_000);
  store.acquire = acquire;
  const failed = failures.length;
  call(3_000);
  await clock.advance(3_000);
  assert.deepEqual([pending(), failures.length], [0, failed]);
});

test('a longer timeout allows a longer line', async () => {
  Object.assign(store, { timeout: 20_000 });
  while (pending() < 9_000 && failures.length === 0) {
    call(600);
    await clock.advance(10 * roundTrip);
  }
  assert.deepEqual(failures, []);
});

test('an attempt that finds the line full fails only after a turn of the event loop', async () => {
  await overload();
  const before = failures.length;
  call(1);
  for (let step = 0; step < 100; step++) await undefined;
  assert.equal(failures.length, before);
  await clock.advance(1);
  assert.equal(failures.length, before + 1);
});
