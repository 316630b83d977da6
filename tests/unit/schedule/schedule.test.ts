/** What the servers of a schedule do when a run is due. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { pause } from '../../../src/base/time/clock.js';
import { acquire, once } from '../../../src/index.js';
import { MemoryStore } from '../../../src/stores/memory/index.js';
import { cut } from '../../support/scripted-store.js';
import {
  clock,
  connect,
  errors,
  five,
  hour,
  minute,
  outcomes,
  period,
  runs,
  server,
  shared,
  times,
  until,
  warnings,
  working,
} from './fleet.js';

test('one server runs on time, `once` can name that run, and no request is sent between runs', async () => {
  const [job] = [server(), server(), server()];
  assert.deepEqual(job.next, new Date(five));
  await until(10_000);
  assert.deepEqual(runs, [{ period, start: 0, end: 1_000 }]);
  assert.deepEqual([outcomes, errors], [['ran', 'done', 'done'], []]);
  shared.requests = 0;
  await until(hour - 1);
  assert.deepEqual([shared.requests, job.next], [0, new Date(five + hour)]);
  assert.deepEqual(await once(shared.memory, 'import', period, () => {}), {
    ran: false,
    reason: 'done',
  });
});

test('each server tries a body that throws once', async () => {
  for (const name of 'ab') server(() => Promise.reject(name));
  await until(hour - 1);
  assert.deepEqual(
    [outcomes, errors],
    [
      ['failed', 'failed'],
      ['a', 'b'],
    ],
  );
});

test('maxHold ends a body, and does not count the pause before a takeover', async () => {
  server(working(hour), { maxHold: '40s' });
  server(working(39_000), { maxHold: '40s' });
  await until(5 * minute);
  assert.deepEqual(outcomes, ['failed', 'ran']);
  assert.match(errors.join(), /maxHold of 40000/);
});

test('an unusable store is reported at the start, a missed run at its end, and a later run outlasts the outage', async () => {
  shared.isDown = true;
  server();
  await until(-1);
  assert.match(errors.splice(0).join(), /^StoreError: .*was cut$/);
  await until(hour + minute);
  assert.match(errors.join(), /missed .*T05:00:00Z.*was cut$/);
  shared.isDown = false;
  await until(hour + 2 * minute);
  assert.deepEqual([times(), outcomes], [['06:00:00'], ['missed', 'ran']]);
});

test('a server that has lost its lease stands by again', async () => {
  server(working(minute));
  await until(1);
  shared.isDown = true;
  await until(40_000);
  shared.isDown = false;
  await until(5 * minute);
  assert.deepEqual([runs.length, outcomes], [2, ['lost', 'ran']]);
});

for (const [title, ms, pattern, count] of [
  ['the takeover waits until the first body has stopped', minute, '@hourly', 2],
  ['the next run waits for the first body, too', minute, '0,2 0 * * * *', 2],
  ['a body that succeeds before it notices is not repeated', 7_000, '@hourly', 1],
] as const) {
  test(`if the store forgets the lock, ${title}`, async () => {
    for (const _ of 'ab') server(working(ms), { pattern });
    await until(1_999);
    shared.memory = new MemoryStore();
    await until(5 * minute);
    assert.deepEqual([runs.length, outcomes.slice(-2)], [count, ['ran', 'done']]);
  });
}

for (const [title, outage] of [
  ['before it ends', 45_000],
  ['after it has ended', 5 * minute],
] as const) {
  test(`a body that never learns of its lost lease is recorded if the store is back ${title}`, async () => {
    server(() => pause(2 * minute));
    await until(10_000);
    shared.isDown = true;
    await until(10_000 + outage);
    shared.isDown = false;
    await until(hour - 1);
    assert.deepEqual([times(), outcomes], [['05:00:00'], ['ran']]);
    assert.match(
      `${errors[0]}`,
      /^LeaseLostError: The work was done .* The lease on lock "import".* is lost/,
    );
  });
}

test('a body that has read its fence is repeated after its lease was lost', async () => {
  server(({ fence }) => pause(2 * minute).then(() => fence));
  await until(10_000);
  shared.isDown = true;
  await until(55_000);
  shared.isDown = false;
  await until(hour - 1);
  assert.deepEqual(outcomes, ['lost', 'ran']);
});

test('a first attempt that is answered late gets the pause, too', async () => {
  const store = connect();
  server(undefined, {
    store: {
      ...store,
      acquire: (...request) => pause(2_000).then(() => store.acquire(...request)),
    },
  });
  await until(minute);
  assert.ok(Number(runs[0]?.start) >= 32_000);
});

test('a body that succeeded during a long outage is recorded afterwards, and not repeated', async () => {
  for (const _ of 'ab') server();
  await until(1);
  shared.isDown = true;
  await until(2 * minute);
  shared.isDown = false;
  await until(4 * minute);
  assert.deepEqual([runs.length, outcomes], [1, ['ran', 'done']]);
  assert.match(errors.join('\n'), /^.*cannot start .* keeps trying.*\n.*cannot record .*was cut$/);
});

test('a transaction that was rolled back after recordIn is not recorded afterwards', async () => {
  server((_, { recordIn }) => recordIn(async () => {}), {
    store: { ...connect(), record: async () => true },
  });
  server();
  await until(minute);
  assert.deepEqual(outcomes, ['failed', 'ran']);
});

test('a job that is due more often than the ttl returns to its pace after a takeover', async () => {
  await shared.memory.acquire('import', 'dead', 12_000);
  for (const _ of 'abc') server(working(100), { pattern: '*/5 * * * * *' });
  await until(3 * minute + 1);
  assert.equal(times()[0], '05:00:40', 'the latest run that was due after the pause');
  assert.deepEqual(
    runs.slice(-3).map(({ start }) => start),
    [170_000, 175_000, 180_000],
  );
});

test('after an overrun, only the latest due run starts, without a pause', async () => {
  server(() => pause(runs.length === 1 ? 3.5 * minute : 0), { pattern: '* * * * *' });
  await until(2 * minute + 1_000);
  assert.match(errors.join(), /^[^,]* missed the run .*05:01:00Z.*the lock was held/);
  await until(3.5 * minute);
  assert.deepEqual(
    [times(), outcomes],
    [
      ['05:00:00', '05:03:00'],
      ['missed', 'missed', 'ran', 'ran'],
    ],
  );
});

test('after a jump of the clock, only the latest due run starts, and none is repeated', async () => {
  server();
  for (const step of [50.1 * hour, -10 * minute, -51.3 * hour]) {
    clock.step(step);
    await clock.advance(10 * minute);
  }
  assert.deepEqual(times(), ['07:00:00', '04:00:00']);
});

test('catchUp does the latest run if it is recent enough and not done', async () => {
  clock.step(20 * minute);
  for (const [catchUp, count] of [
    [undefined, 0],
    ['10m', 0],
    ['6h', 1],
    ['6h', 1],
  ] as const) {
    server(undefined, { catchUp });
    await clock.advance(minute);
    assert.deepEqual(times(), Array(count).fill('05:00:00'));
  }
});

test('a held lock is an error when the next run is due, but not when `wait` ends', async () => {
  await using _ = await acquire(shared.memory, 'import');
  for (const wait of ['10s', undefined]) server(undefined, { wait, pattern: '* * * * *' });
  await until(minute + 1_000);
  assert.deepEqual([outcomes, errors.length], [['held', 'missed'], 1]);
});

for (const [title, body, expected] of [
  ['returns because of its signal is taken over', working(hour), ['stopped', 'ran']],
  ['never reads its signal is awaited and recorded', () => pause(5_000), ['ran', 'done']],
] as const) {
  test(`after stop, a body that ${title}`, async () => {
    const shutdown = new AbortController();
    const [job] = [server(body), server(undefined, { signal: shutdown.signal })];
    await until(1);
    await clock.passing(job.stop());
    assert.ok(runs[0]?.end);
    await until(40_000);
    shutdown.abort();
    await clock.advance(5_000);
    assert.deepEqual([outcomes, errors, job.next, clock.timers.size], [expected, [], undefined, 0]);
  });
}

test('a failure is a warning if onError is absent or fails', async () => {
  for (const onError of [undefined, () => Promise.reject(cut)])
    server(() => assert.fail('no data'), { onError });
  await until(minute);
  const [first, second] = warnings.filter(({ code }) => code === 'DLOCK_SCHEDULE');
  assert.match(`${first}`, /failed: no data; .*\n +at .*schedule\.test\.ts/);
  assert.match(`${second}`, /no data; onError failed, too/);
});

test('a run is remembered for no longer than the store can represent', async () => {
  server(undefined, { store: { ...connect(), maxTtl: minute } });
  await until(2 * minute);
  assert.deepEqual(
    [outcomes, (await once(shared.memory, 'import', period, () => {})).ran],
    [['ran'], true],
  );
});
