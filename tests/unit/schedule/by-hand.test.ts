/** `job.run`. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { pause } from '../../../src/base/time/clock.js';
import { acquire } from '../../../src/index.js';
import { cut } from '../../support/scripted-store.js';
import {
  attempts,
  clock,
  connect,
  errors,
  failing,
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
  working,
} from './fleet.js';

test('run() runs the body now, each time, and leaves the scheduled run to the schedule', async () => {
  const job = server((_, { time }) => +time);
  for (const _ of 'ab') assert.deepEqual(await job.run(), { ran: true, value: five - 1_000 });
  await until(1);
  assert.deepEqual([times(), outcomes], [['04:59:59', '04:59:59', '05:00:00'], ['ran']]);
});

test('run() does not run the body while the lock is held', async () => {
  await using _ = await acquire(shared.memory, 'import');
  assert.deepEqual([await server().run(), runs], [{ ran: false, reason: 'held' }, []]);
});

test('run() rejects with the error of the body, and does not call onError', async () => {
  await assert.rejects(server(failing).run(), /no data/);
  assert.deepEqual(errors, []);
});

test('run() gives a body that uses recordIn a period of its own', async () => {
  const record = async (_: unknown, name: string, token: string, heir: string, ttl: number) =>
    (await shared.memory.release(name, token)) &&
    (await shared.memory.acquire(name, heir, ttl)).granted;
  const job = server((_, { recordIn }) => recordIn(async () => {}), {
    store: { ...connect(), record },
  });
  assert.equal((await job.run()).ran, true);
  assert.match(`${runs[0]?.period}`, /^2027-01-01T04:59:59\.\d{3}Z$/);
});

test('run(time) does a run that was given up, and records it', async () => {
  const job = server(() => runs.length === 1 && failing(), { attempts: 1 });
  await until(minute);
  assert.deepEqual(await job.run(period), { ran: true, value: false });
  assert.deepEqual(await job.run(new Date(five)), { ran: false, reason: 'done' });
  assert.deepEqual(attempts, [1, 2]);
});

test('a run that was done ahead of its time is not repeated when it is due', async () => {
  const job = server(() => {});
  await job.run('2027-01-01T09:00:00Z');
  await until(4 * hour + 1);
  assert.deepEqual(outcomes, ['ran', 'ran', 'ran', 'ran', 'done']);
});

test('with wait: 0, a run that the same job has kept from starting is reported', async () => {
  const job = server(working(10_000), { wait: 0 });
  await clock.passing(job.run());
  await until(3 * minute);
  assert.deepEqual(outcomes, ['held', 'missed']);
});

test('a process that has just started is never refused by its own look at earlier runs', async () => {
  const old = server();
  await until(minute);
  await old.stop();
  clock.block(10 * hour);
  const store = connect();
  const release: typeof store.release = (...request) =>
    pause(2_000).then(() => store.release(...request));
  const job = server(working(5_000), { store: { ...store, release } });
  for (let hours = 1; hours < 10; hours++) {
    const outcome = await clock.passing(job.run(new Date(five + hours * hour)));
    assert.equal(outcome.ran, true);
  }
});

test('stop aborts a run by hand and waits for it, and later ones are refused', async () => {
  const job = server(working(hour), { pattern: '@daily' });
  const aborted = assert.rejects(job.run(), { name: 'AbortError' });
  await until(0);
  await clock.passing(job.stop({ wait: '5s' }));
  assert.equal(runs[0]?.end, 5_000);
  await aborted;
  await assert.rejects(job.run(), { name: 'AbortError' });
});

test('run(time) takes a moment in each of its forms', async () => {
  const job = server(() => {});
  const instant = Temporal.Instant.from(period);
  assert.equal((await job.run(instant)).ran, true);
  const strings = [`${period}\n`, '2027-01-01T06:00+01:00', '2026-12-31 23:00:00.000-0600'];
  const ofLibrary = { valueOf: () => five } as Date;
  for (const time of [instant.toZonedDateTimeISO('Asia/Tokyo'), ofLibrary, ...strings])
    assert.deepEqual(await job.run(time), { ran: false, reason: 'done' });
  assert.deepEqual(
    runs.map((run) => run.period),
    [period],
  );
});

test('run(time) refuses a time at which the job is not due, before any request', async () => {
  const job = server(undefined, { pattern: '@daily' });
  await until(0);
  shared.requests = 0;
  await assert.rejects(job.run(period), /job is due, such as "2027-01-01T00:00:00Z"/);
  const strings = [
    '2027-01-02T00:00',
    'Z',
    '01-02-2026',
    '2026-02-30T00:00:00Z',
    '2026-13-01T00:00Z',
  ];
  const dayWithoutZone = Temporal.PlainDate.from('2027-01-01');
  for (const time of [...strings, dayWithoutZone, new Date(NaN), five, null, {}, ['2027-01-01']]) {
    await assert.rejects(job.run(time as never), /must be a Date, .* or a valid period such as/);
  }
  assert.equal(shared.requests, 0);
});

test('run(time) retries the record of its attempt, so that a lost reply does not use it up', async () => {
  const near = connect();
  let lostReplies = 2;
  const acquire: typeof near.acquire = async (name, ...rest) => {
    const answer = await near.acquire(name, ...rest);
    if (name.includes('"began"') && lostReplies-- > 0) throw cut;
    return answer;
  };
  const job = server(() => {}, { store: { ...near, acquire }, attempts: 1 });
  assert.equal((await clock.passing(job.run(period))).ran, true);
  await until(minute);
  assert.deepEqual([attempts, outcomes, errors], [[1], ['done'], []]);
});
