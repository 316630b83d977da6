/** The error of a wait that runs out, although the lock is not known to be held. */
import assert from 'node:assert/strict';
import { beforeEach, test } from 'node:test';
import { acquire, tryAcquire } from '../../../src/api/acquire.js';
import { StoreError } from '../../../src/base/errors/errors.js';
import { pause } from '../../../src/base/time/clock.js';
import { MemoryStore } from '../../../src/stores/memory/index.js';
import { answeredAfter, DistantStore } from '../../support/distant-store.js';
import { useFakeClock } from '../../support/fake-clock.js';
import { never } from '../../support/scripted-store.js';

const clock = useFakeClock();
let store: DistantStore;
beforeEach(() => {
  store = new DistantStore(new MemoryStore());
});

const busy = 'not served within 1000 ms: the store was busy with earlier callers';
const wait = 1_000;

/** The different causes of the errors of `length` calls. */
async function causes(
  length: number,
  call: (index: number) => Promise<unknown>,
): Promise<string[]> {
  const calls = Array.from({ length }, (_, index) => call(index));
  const errors = (await clock.passing(Promise.allSettled(calls))).flatMap((each) =>
    each.status === 'rejected' ? each.reason : [],
  );
  for (const error of errors)
    assert.ok(error instanceof StoreError && error.code === 'ERR_DLOCK_STORE');
  return [...new Set(errors.map(({ cause }) => cause.message))];
}

const read = () => acquire(store, 'x', { limit: Infinity, wait });

test('names earlier callers if readers are served one at a time', async () => {
  store.maxAttemptsInFlight = undefined;
  assert.deepEqual(await causes(150, read), [busy]);
});

test('names earlier callers if the answers to a burst come slowly', async () => {
  for (let index = 1; index < 20; index++) store.fates[index] = answeredAfter(100 * index);
  assert.deepEqual(await causes(20, read), [busy]);
});

test('names earlier callers if they keep the store busy with other locks', async () => {
  store.maxAttemptsInFlight = 1;
  assert.deepEqual(await causes(150, (index) => acquire(store, `${index}`, { wait })), [busy]);
});

test('does not blame the store for a blocked event loop at the end of the wait', async () => {
  store.maxAttemptsInFlight = undefined;
  void pause(902).then(() => clock.block(2_000));
  store.fates[90] = () => never;
  assert.deepEqual(await causes(150, read), [busy]);
});

test('says for how long the store has been silent, if it has stopped answering early in the wait', async () => {
  store.maxAttemptsInFlight = 1;
  store.fates[20] = () => never;
  assert.deepEqual(await causes(150, read), ['no answer within 800 ms']);
});

test('blames the store if the request for this lock hangs, although other locks are granted', async () => {
  store.maxAttemptsInFlight = 2;
  store.fates.x = () => never;
  const call = (index: number) =>
    index < 2 ? acquire(store, 'x', { wait }) : tryAcquire(store, `${index}`);
  assert.deepEqual(await causes(150, call), ['no answer within 1000 ms']);
});

test('blames the store if the requests for other locks hang', async () => {
  store.maxAttemptsInFlight = 1;
  store.fates[0] = () => never;
  assert.deepEqual(await causes(3, (index) => acquire(store, `${index}`, { wait })), [
    'no answer within 1000 ms',
  ]);
});
