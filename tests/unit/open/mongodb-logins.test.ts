/** How an opened store spares a slow MongoDB its logins. */
import assert from 'node:assert/strict';
import { EventEmitter } from 'node:events';
import { test } from 'node:test';
import { pause, clock as storeClock } from '../../../src/base/time/clock.js';
import { MongoLocks } from '../../../src/open/backends/mongodb-locks.js';
import { LoginWindow } from '../../../src/open/backends/mongodb-logins.js';
import { useFakeClock } from '../../support/fake-clock.js';

const clock = useFakeClock();

async function windowAfter(
  roundTripMs: number,
  loginsMs: number[],
  pingMs = roundTripMs,
  isAnswering = true,
) {
  const window = new LoginWindow(500);
  await clock.passing(window.observe(pause(roundTripMs)));
  for (const ms of loginsMs) {
    const times = [ms];
    const login = window.logIn(() => pause(times.pop() ?? pingMs));
    await clock.passing(Promise.all([login, isAnswering && window.observe(pause(ms / 2))]));
  }
  const size = [0, 1, 2, 3, 4].findIndex((inFlight) => window.nextLoginAt(inFlight) === Infinity);
  return { size, backoffMs: Math.max(0, window.nextLoginAt(0) - storeClock.monotonic()) };
}

test('each fast login allows one more at a time', async () => {
  assert.deepEqual(await windowAfter(1, [400, 400]), { size: 3, backoffMs: 0 });
});

test('a slow login to an overloaded server allows only one at a time, after a backoff', async () => {
  const { size, backoffMs } = await windowAfter(1, [400, 400, 1_000], 200);
  assert.equal(size, 1);
  assert.ok(backoffMs > 2_500 && backoffMs < 3_500, `${backoffMs} ms`);
});

test('a login to a distant server does not count as slow', async () => {
  assert.deepEqual(await windowAfter(200, [1_500, 1_500], 1_500), { size: 3, backoffMs: 0 });
});

test('a slow login does not count if the server then answers at once', async () => {
  assert.deepEqual(await windowAfter(1, [3_000, 3_000]), { size: 3, backoffMs: 0 });
});

test('a slow login does not count while all requests hang', async () => {
  assert.deepEqual(await windowAfter(1, [1_000, 1_000], 200, false), { size: 3, backoffMs: 0 });
});

test('a request that has a connection gets a whole timeout, since an abort costs that connection', async () => {
  const db = () => ({ command: async () => ({}) });
  const client = Object.assign(new EventEmitter(), { db, options: { maxPoolSize: 1 } });
  const { promise: sent, resolve } = Promise.withResolvers<AbortSignal>();
  const updateOne = (_filter: object, _update: object, { signal }: { signal: AbortSignal }) => {
    resolve(signal);
    return pause(5_500);
  };
  const locks = new MongoLocks(client as never, { updateOne } as never, 5_000, 5_000);
  const ofStore = new AbortController();
  const answer = locks.updateOne({}, {}, { signal: ofStore.signal });
  const ofDriver = await sent;
  ofStore.abort();
  await clock.advance(4_000);
  assert.equal(ofDriver.aborted, false);
  await clock.passing(answer);
  assert.equal(ofDriver.aborted, true);
  await clock.passing(locks.close());
});
