/** When a failed run is retried, and by which server, while servers come, go and reload. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { sleepUnlessAborted } from '../../../src/base/time/sleep.js';
import type { LockStore } from '../../../src/index.js';
import { lastRecord } from '../../../src/schedule/format.js';
import {
  attempts,
  clock,
  connect,
  errors,
  events,
  failing,
  hanging,
  hour,
  minute,
  type Options,
  outcomes,
  runs,
  server,
  shared,
  until,
  working,
} from './fleet.js';

const options = { attempts: 5, retryDelay: '10m' };
const minutes = () => runs.map(({ start }) => Math.floor(start / minute));

/** Like Memcached, it does not tell when a lock expires. */
function withoutExpiries(): LockStore {
  const store = connect();
  return {
    ...store,
    acquire: async (...request) => ({
      ...(await store.acquire(...request)),
      retryAfter: undefined,
    }),
  };
}

function distant(ms: number): LockStore {
  const near = connect();
  const travel = () => sleepUnlessAborted(ms);
  return {
    ...near,
    acquire: (...request) => travel().then(() => near.acquire(...request)),
    extend: (...request) => travel().then(() => near.extend(...request)),
    release: (...request) => travel().then(() => near.release(...request)),
  };
}

/** A server whose body always fails, and which reloads its job every four minutes. */
async function reloadUntil(end: number, given: Options): Promise<void> {
  for (let time = 4 * minute; time <= end; time += 4 * minute) {
    const job = server(failing, given);
    await until(time);
    void job.stop();
  }
}

for (const [kind, open, retryAt] of [
  ['tells', connect, 10],
  ['does not tell', withoutExpiries, 18],
] as const) {
  test(`on a store that ${kind} the time of a failure, reloads keep the pauses and the report`, async () => {
    await reloadUntil(80 * minute, { ...options, store: open() });
    assert.deepEqual(minutes().slice(0, 4), [0, 10, 31, 60]);
    assert.equal(events.filter((event) => event === '05:00 missed').length, 1);
  });

  test(`on a store that ${kind} the time of a failure, a new process retries at minute ${retryAt}`, async () => {
    await reloadUntil(8 * minute, { ...options, store: open() });
    server(undefined, { ...options, store: open() });
    await until(30 * minute);
    assert.deepEqual(minutes(), [0, retryAt]);
  });
}

test('a run whose `wait` has ended is reported in spite of reloads, but not by each of them', async () => {
  await reloadUntil(80 * minute, { ...options, wait: '5m', store: connect() });
  assert.equal(events.filter((event) => event === '05:00 missed').length, 1);
});

test('a server that joins during the pause goes before the one that has failed', async () => {
  server(failing, options);
  await until(5 * minute);
  server(undefined, options);
  await until(12 * minute);
  assert.deepEqual(outcomes, ['failed', 'ran', 'done']);
});

test('the time of an earlier failure does not shorten the pause', async () => {
  const store = connect();
  const extend: LockStore['extend'] = (name, ...rest) =>
    runs.length > 1 && name === lastRecord('import', 'failure')
      ? failing()
      : store.extend(name, ...rest);
  for (const _ of 'ab') server(failing, { ...options, store: { ...store, extend } });
  await until(hour - 1);
  assert.deepEqual(minutes(), [0, 10, 31]);
});

test('a server whose pause ends later takes over an attempt that is stopped meanwhile', async () => {
  const first = server(
    (lease, { attempt }) => (attempt === 1 ? failing() : working(hour)(lease)),
    options,
  );
  await until(9 * minute);
  server(undefined, { ...options, store: withoutExpiries() });
  await until(12 * minute);
  await clock.passing(first.stop());
  await until(13 * minute);
  assert.deepEqual(outcomes, ['failed', 'stopped', 'ran']);
});

test('a request that hangs during the pause does not delay the retry', async () => {
  const store = { ...connect(), timeout: 25_000 };
  server(failing, { attempts: 2, retryDelay: '35s', store });
  await until(1_000);
  Object.assign(store, { extend: hanging });
  await until(31_000);
  Object.assign(store, connect());
  await until(2 * minute);
  assert.equal(runs[1]?.start, 66_500);
});

test('without `attempts`, a job that stops each of its processes is given up after 20 attempts', async () => {
  for (let round = 1; round <= 21; round++) {
    const job = server(({ signal }) => {
      void job.stop({ wait: 0 });
      signal.throwIfAborted();
    });
    await until(round * 2 * minute);
  }
  assert.equal(attempts.length, 20);
  assert.match(errors.join(), /given up .* attempt 20 was stopped/);
});

test('a retry comes although the time of the failure cannot be read', async () => {
  await reloadUntil(4 * minute, options);
  const store = connect();
  const acquire: LockStore['acquire'] = (name, ...rest) =>
    name === lastRecord('import', 'failure')
      ? hanging().then(failing)
      : store.acquire(name, ...rest);
  server(undefined, { ...options, store: { ...store, acquire } });
  await until(20 * minute);
  assert.deepEqual(minutes(), [0, 14]);
});

test('a failure is recorded although a reader holds its record just then', async () => {
  const record = lastRecord('import', 'failure');
  await shared.memory.acquire(record, 'reader', 1_500);
  server(failing);
  await until(minute);
  assert.equal(await shared.memory.extend(record, 'done', 1), true);
});

test('a retry that just fits begins before the next run', async () => {
  server(failing, { pattern: '1m', attempts: 2, retryDelay: '29s' });
  await until(minute - 1);
  assert.deepEqual(attempts, [1, 2]);
});

test('a retry that reloads keep interrupting does not cost the next run', async () => {
  await reloadUntil(64 * minute, {
    ...options,
    pattern: '0,58 5 * * *',
    ttl: '5m',
    store: connect(),
  });
  assert.deepEqual(minutes(), [0, 58]);
});

test('if a broken server fails too late for a retry, a healthy one gets the next run', async () => {
  const given = { pattern: '1m', attempts: 3 };
  server((lease) => working(35_000)(lease).then(failing), given);
  server(undefined, given);
  await until(90_000);
  assert.ok(events.includes('05:01 ran'), events.join());
});

test('two broken servers each try at most once before a healthy one', async () => {
  for (const body of [failing, failing, undefined]) server(body, options);
  await until(hour - 1);
  assert.deepEqual(outcomes, ['failed', 'failed', 'ran', 'done', 'done']);
});

test('a healthy server that is 100 ms from the store goes before two broken ones', async () => {
  const store = distant(100);
  server(failing, options);
  server(failing, options);
  server(undefined, { ...options, store });
  await until(hour - 1);
  assert.deepEqual([...outcomes].sort(), ['done', 'done', 'failed', 'failed', 'ran']);
});

test('a server that has stood by goes before a broken one that restarts, although it is slower', async () => {
  const broken = server(() => sleepUnlessAborted(5_000).then(failing), options);
  server(undefined, { ...options, store: distant(120) });
  await until(minute);
  await clock.passing(broken.stop());
  server(failing, options);
  await until(hour - 1);
  assert.deepEqual(outcomes.filter((each) => each !== 'stopped').slice(0, 2), ['failed', 'ran']);
});

test('a server that has failed earlier goes before a broken one that restarts in half a second', async () => {
  server(async () => runs.length === 1 && failing(), options);
  const broken = server(failing, options);
  for (let time = 10 * minute + 30_000; runs.length < 2; time += 10) {
    assert.ok(time < 11 * minute, 'the second attempt has not begun');
    await until(time);
  }
  await clock.passing(broken.stop());
  await until(Number(runs[1]?.start) + 500);
  server(failing, options);
  await until(hour - 1);
  assert.deepEqual(outcomes.filter((each) => each !== 'stopped').slice(0, 3), [
    'failed',
    'failed',
    'ran',
  ]);
});

test('the server that has failed also goes last if all reload just before the retry', async () => {
  const starts = [failing, undefined].map((body) =>
    server.bind(null, body, { ...options, store: connect() }),
  );
  const jobs = starts.map((start) => start());
  await until(10 * minute + 15_000);
  await clock.passing(Promise.all(jobs.map((job) => job.stop())));
  for (const start of starts) start();
  await until(12 * minute);
  assert.deepEqual(outcomes.slice(-2), ['ran', 'done']);
});
