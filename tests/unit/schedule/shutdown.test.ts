/** The default grace period of a stop, and a store that is closed under a job. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { pause } from '../../../src/base/time/clock.js';
import { sleepUnlessAborted } from '../../../src/base/time/sleep.js';
import { subscribe } from '../../../src/index.js';
import { openStore } from '../../../src/open/index.js';
import type { Job } from '../../../src/schedule/index.js';
import { QuorumStore } from '../../../src/stores/quorum/index.js';
import { altered } from '../../../src/testing/fixture.js';
import {
  clock,
  elapsed,
  errors,
  hour,
  minute,
  outcomes,
  runs,
  server,
  until,
  working,
} from './fleet.js';

const stops: Record<string, (job: Job) => unknown> = {
  'stop()': (job) => job.stop(),
  'stop({})': (job) => job.stop({}),
  'stop as a listener': (job) => Reflect.apply(job.stop, undefined, ['SIGTERM', 15]),
};
for (const [title, stop] of Object.entries(stops)) {
  for (const [what, ms, end, expected] of [
    ['finish within five seconds', 5_900, 5_900, ['ran', 'done']],
    ['go on for only five seconds', hour, 6_000, ['stopped', 'ran']],
  ] as const) {
    test(`${title} lets a body ${what}`, async () => {
      const job = server(working(ms));
      server();
      await until(1_000);
      void stop(job);
      await until(2 * minute);
      assert.deepEqual([runs[0]?.end, outcomes, errors], [end, expected, []]);
    });
  }
}

for (const [title, grace] of Object.entries({
  'a Temporal.Duration': Temporal.Duration.from('PT25S'),
  'text from a file': '25s\n',
  'options without a prototype': Object.assign(Object.create(null), { wait: '25s' }),
})) {
  test(`stop takes its grace period as ${title}`, async () => {
    const job = server(working(hour));
    await until(1_000);
    void job.stop(grace);
    await until(minute);
    assert.equal(runs[0]?.end, 26_000);
  });
}

test('stop aborts the body at once if its deadline has passed', async () => {
  const job = server(working(hour));
  await until(1_000);
  void job.stop(-200);
  await until(minute);
  assert.equal(runs[0]?.end, 1_000);
});

test('a body that returns early at the signal which stops its job is not done', async () => {
  const shutdown = new AbortController();
  const { signal } = shutdown;
  server((lease) => sleepUnlessAborted(hour, lease.signal, signal), { signal });
  server();
  await until(1_000);
  shutdown.abort();
  await until(2 * minute);
  assert.deepEqual(outcomes, ['stopped', 'ran']);
});

test('a body whose last step stops its job is not repeated', async () => {
  for (const _ of 'ab') {
    const job: Job = server((lease) => working(500)(lease).then(() => void job.stop()));
  }
  await until(2 * minute);
  assert.deepEqual(outcomes, ['ran', 'done']);
});

test('under fake timers, `await using` aborts the body without a timer', async () => {
  const job = server(working(hour));
  await until(1_000);
  await clock.passing(job[Symbol.asyncDispose]() as Promise<void>);
  assert.equal(runs[0]?.end, 1_000);
});

const closedReport =
  /^StoreError: The job "import" has ended, since its store has been closed[^,]*, and[^,]*$/;

test('closing the store ends a job at once, with one report', async () => {
  const store = await openStore('memory:');
  const job = server(undefined, { store, pattern: '@daily' });
  await until(minute);
  await clock.passing(store.close());
  assert.deepEqual([job.next, clock.timers.size, elapsed()], [undefined, 0, minute]);
  assert.match(errors.join(), closedReport);
  await assert.rejects(job.run(), /its store has been closed/);
});

test('a job on a store that is already closed ends, too', async () => {
  const store = await openStore('memory:');
  const first = server(undefined, { store });
  await until(minute);
  await first.stop();
  await clock.passing(store.close());
  assert.deepEqual(errors, []);
  const job = server(undefined, { store });
  await clock.advance(0);
  assert.deepEqual([job.next, clock.timers.size], [undefined, 0]);
  assert.match(errors.join(), closedReport);
});

for (const [title, wrap] of [
  ['a wrapper', (store) => altered(store, { dlockInternals: undefined })],
  ['a quorum', (store) => new QuorumStore([store])],
] as [string, (store: Awaited<ReturnType<typeof openStore>>) => typeof store][]) {
  test(`behind ${title}, a job ends when a request finds the store closed`, async () => {
    const store = await openStore('memory:');
    const job = server(undefined, { store: wrap(store) });
    await until(minute);
    await clock.passing(store.close());
    await until(hour + minute);
    assert.deepEqual([job.next, clock.timers.size], [undefined, 0]);
    assert.match(errors.join(), closedReport);
  });
}

for (const isStopped of [false, true]) {
  test(`close waits until the run of a ${isStopped ? 'stopped ' : ''}job is recorded`, async () => {
    const store = await openStore('memory:');
    const job = server(working(3_000), { store });
    await until(500);
    if (isStopped) void job.stop();
    await clock.passing(store.close());
    assert.deepEqual([elapsed(), outcomes, errors.length], [3_000, ['ran'], isStopped ? 0 : 1]);
  });
}

for (const [timeout, isStopped] of [
  [500, false],
  [5_000, false],
  [5_000, true],
] as const) {
  test(`close aborts the long body of a ${isStopped ? 'stopped ' : ''}job in time to record its stop, with a timeout of ${timeout} ms`, async () => {
    const store = await openStore('memory:', { timeout });
    const failures: unknown[] = [];
    const unsubscribe = subscribe('store-error', ({ error }) => void failures.push(error));
    const job = server(working(hour), { store });
    await until(1_000);
    if (isStopped) void job.stop();
    await clock.passing(store.close());
    await until(minute);
    unsubscribe();
    assert.deepEqual([runs[0]?.end, outcomes, failures], [1_000 + 0.8 * timeout, ['stopped'], []]);
  });
}

test('a run that outlasts close is reported as not recorded, and stop does not wait', async () => {
  const store = await openStore('memory:');
  const job = server(() => pause(8_000), { store });
  await until(500);
  await clock.passing(store.close());
  assert.ok(elapsed() < 5_600, `closed after ${elapsed()} ms`);
  await clock.passing(job.stop({ wait: '25s' }));
  assert.ok(elapsed() < 9_000, `stopped after ${elapsed()} ms`);
  assert.deepEqual(outcomes, ['ran']);
  assert.match(errors.join(), /could not be recorded.*the store has been closed$/);
});
