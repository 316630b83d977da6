/** Hundreds of schedules of one process that are due at once, on a store that is 10 ms away. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { pause } from '../../../src/base/time/clock.js';
import type { LockStore } from '../../../src/index.js';
import { schedule } from '../../../src/schedule/index.js';
import { MemoryStore } from '../../../src/stores/memory/index.js';
import { clock, connect, elapsed, errors, hour, minute, shared, until } from './fleet.js';

const count = 150;
const ttl = 30_000;

/** Returns when each body has started. `delayOf` gets the name of each lock that is acquired. */
function tenants(delayOf: (name: string) => number = () => 10, jobs = count): number[] {
  clock.step(-20_000);
  const near = connect();
  const store: LockStore = {
    ...near,
    maxAttemptsInFlight: 1,
    acquire: (name, ...rest) => pause(delayOf(name)).then(() => near.acquire(name, ...rest)),
  };
  const starts: number[] = [];
  const onError = (error: unknown) => errors.push(`${error}`);
  for (let index = 0; index < jobs; index++) {
    schedule(store, `tenant ${index}`, '@hourly', () => starts.push(elapsed()), { onError });
  }
  return starts;
}

test('runs that wait in the backlog start without a pause', async () => {
  const starts = tenants();
  await until(ttl - 1);
  assert.deepEqual([starts.length, errors], [count, []]);
  assert.ok(Math.max(...starts) > 2_000, 'the backlog lasts for longer than the tolerance');
});

for (const [what, delayOf, disturb] of [
  ['restarts empty between two answers', undefined, () => (shared.memory = new MemoryStore())],
  [
    'stalls for longer than a second',
    (name: string) => (name === 'tenant 90' ? 1_100 : 10),
    () => {},
  ],
] as const) {
  test(`if the store ${what}, the runs that are still waiting get the pause`, async () => {
    const starts = tenants(delayOf);
    await until(1_500);
    disturb();
    await until(ttl - 1);
    assert.ok(starts.length > 50 && starts.length < 95, `${starts.length} have started`);
    await until(2 * ttl);
    assert.equal(starts.length, count);
  });
}

test('if the store forgets everything just before the due time, late runs get the pause', async () => {
  const starts = tenants();
  await until(-1);
  shared.memory = new MemoryStore();
  await until(ttl - 1);
  assert.ok(Math.max(...starts) < 1_500, `the last has started after ${Math.max(...starts)} ms`);
});

test('a store that has restarted empty some seconds before the due time costs no pause', async () => {
  const starts = tenants();
  await until(-5_000);
  shared.memory = new MemoryStore();
  await until(ttl - 1);
  assert.equal(starts.length, count);
});

test('a store that hangs is reported within a minute, long before each job has asked it', async () => {
  tenants(() => (elapsed() < 0 ? 10 : hour), 500);
  await until(minute);
  assert.match(`${errors[0]}`, /cannot start the run/);
});

test('the jobs of a store share the check at the start, and each hears of its failure', async () => {
  const checks: string[] = [];
  shared.isDown = true;
  tenants((name) => (name.includes('startup check') ? checks.push(name) : 1));
  await clock.advance(100);
  assert.deepEqual([new Set(checks).size, errors.length], [1, count]);
  assert.match(`${errors.at(-1)}`, /^StoreError: .*"tenant 149": the connection was cut$/);
});
