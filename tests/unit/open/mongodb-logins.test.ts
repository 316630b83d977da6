/** How an opened store spares a slow MongoDB its logins. */
import assert from 'node:assert/strict';
import { EventEmitter } from 'node:events';
import { test } from 'node:test';
import { pause, clock as storeClock } from '../../../src/base/time/clock.js';
import { MongoLocks } from '../../../src/open/backends/mongodb-locks.js';
import { LoginWindow } from '../../../src/open/backends/mongodb-logins.js';
import { useFakeClock } from '../../support/fake-clock.js';

const clock = useFakeClock();

async function windowAfter(roundTripMs: number, loginsMs: number[], pingMs = roundTripMs) {
  const window = new LoginWindow(500);
  await clock.passing(window.observe(pause(roundTripMs)));
  for (const ms of loginsMs) {
    const times = [ms];
    await clock.passing(window.logIn(() => pause(times.pop() ?? pingMs)));
  }
  return window;
}

/** How many logins may be in flight now. */
const allowedBy = (window: LoginWindow) =>
  [0, 1, 2, 3, 4].filter((pending) => window.nextLoginAt(pending) <= storeClock.monotonic()).length;

const overloaded = () => windowAfter(1, [400, 400, 1_000], 200);

async function answerFor(window: LoginWindow, ms: number): Promise<void> {
  for (let passed = 0; passed < ms; passed += 100) await clock.passing(window.observe(pause(100)));
}

test('each fast login allows one more at a time', async () => {
  assert.equal(allowedBy(await windowAfter(1, [400, 400])), 3);
});

test('a slow login to an overloaded server allows only one at a time, after a backoff', async () => {
  const window = await overloaded();
  await answerFor(window, 2_000);
  assert.equal(allowedBy(window), 0);
  await answerFor(window, 1_500);
  assert.equal(allowedBy(window), 1);
});

test('a login to a distant server does not count as slow', async () => {
  assert.equal(allowedBy(await windowAfter(200, [1_500, 1_500], 1_500)), 3);
});

test('a slow login does not count if the server then answers at once', async () => {
  assert.equal(allowedBy(await windowAfter(1, [3_000, 3_000])), 3);
});

test('the backoff ends if the connections fall silent', async () => {
  const window = await overloaded();
  await clock.advance(600);
  assert.equal(allowedBy(window), 1);
});

test('no login is held back while a request hangs', async () => {
  const window = await overloaded();
  void window.observe(new Promise(() => {}));
  await answerFor(window, 800);
  assert.equal(allowedBy(window), 5);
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
