/** How many logins an opened store on MongoDB sends at once. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { pause, clock as storeClock } from '../../../src/base/time/clock.js';
import { LoginWindow } from '../../../src/open/backends/mongodb-logins.js';
import { useFakeClock } from '../../support/fake-clock.js';

const clock = useFakeClock();

async function windowAfter(roundTripMs: number, loginsMs: number[], pingMs = roundTripMs) {
  const window = new LoginWindow(500);
  await clock.passing(window.timeRequest(pause(roundTripMs)));
  for (const ms of loginsMs) {
    const times = [ms];
    await clock.passing(window.logIn(() => pause(times.pop() ?? pingMs)));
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
