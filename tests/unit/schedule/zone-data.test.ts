/**
 * Servers whose zone data differ. Regina is six hours behind UTC all year. The server with old data takes it to follow
 * Denver, which is seven hours behind until 14 March.
 */
import assert from 'node:assert/strict';
import { beforeEach, test } from 'node:test';
import { pathToFileURL } from 'node:url';
import type { LockStore } from '../../../src/index.js';
import type { ScheduledRun, ScheduleOptions } from '../../../src/schedule/index.js';
import { readTimetable } from '../../../src/schedule/pattern.js';
import { MemoryStore } from '../../../src/stores/memory/index.js';
import { mutating } from '../../simulation/core.js';
import { useFakeClock } from '../../support/fake-clock.js';
import { compile, compileWith } from '../../support/workers.js';

type Library = typeof import('./server.js');

const clock = useFakeClock();
const [hour, day] = [3_600_000, 86_400_000];
const source = new URL('server.ts', import.meta.url);
const oldData = mutating({
  name: 'old zone data',
  file: 'schedule/cron.ts',
  text: 'this.#timeZone = timeZone;',
  replacement: "this.#timeZone = timeZone.replace('Regina', 'Denver');",
});
const [current, old] = (await Promise.all(
  [compile(source), await compileWith(source, [oldData])].map(async (path) => {
    const copy: Library = await import(`${pathToFileURL(path)}`);
    copy.useClock({
      wall: () => clock.wall(),
      monotonic: () => clock.monotonic(),
      setTimer: (callback, ms) => clock.setTimer(callback, ms),
      clearTimer: (timer) => clock.clearTimer(timer),
    });
    return copy;
  }),
)) as [Library, Library];

let store: LockStore;
let runs: string[];
let errors: string[];
const until = (time: string) => clock.advance(Date.parse(`2027-${time}Z`) - clock.wall());

beforeEach(() => {
  clock.step(Date.parse('2027-03-13T08:00Z') - clock.wall());
  const memory = new MemoryStore();
  const record: LockStore['record'] = async (_, name, token, heir, ttl) =>
    (await memory.release(name, token)) && (await memory.acquire(name, heir, ttl)).granted;
  [store, runs, errors] = [Object.assign(memory, { record }), [], []];
});

interface Options extends ScheduleOptions {
  work?(run: ScheduledRun): unknown;
}

function server({ schedule }: Library, pattern: string, { work, ...options }: Options = {}) {
  const body = (_: unknown, run: ScheduledRun) => {
    runs.push(run.period.slice(5, 16));
    return work?.(run);
  };
  const onError = (error: unknown) => errors.push(Object(error).code ?? `${error}`);
  return schedule(store, 'digest', pattern, body, {
    timeZone: 'America/Regina',
    onError,
    ...options,
  });
}

const failure = () => Promise.reject(new Error('no data'));
const failsFirst = () => runs.length === 1 && failure();
const commits = ({ recordIn }: ScheduledRun) => recordIn(async () => []);

for (const [title, pattern, options, expected, reports = []] of [
  ['a daily job runs once', '0 9 * * *', {}, ['03-13T15:00']],
  [
    'so does a job with a group',
    '0 9 * * *',
    { concurrency: { group: 'all', limit: 1 } },
    ['03-13T15:00'],
  ],
  ['so does a job that commits recordIn', '0 9 * * *', { work: commits }, ['03-13T15:00']],
  [
    'so does a job that throws after its commit',
    '0 9 * * *',
    { work: (run) => commits(run).then(failure) },
    ['03-13T15:00'],
    ['Error: no data'],
  ],
  ['each of two adjacent hours runs once', '0 9,10 * * *', {}, ['03-13T15:00', '03-13T16:00']],
  ['each time of a step runs once', '*/30 9 * * *', {}, ['03-13T15:00', '03-13T15:30']],
  [
    'the other server repeats a failure',
    '0 9 * * *',
    { work: failsFirst },
    ['03-13T15:00', '03-13T16:00'],
    ['Error: no data'],
  ],
  [
    'with attempts: 1, it does not',
    '0 9 * * *',
    { work: failsFirst, attempts: 1 },
    ['03-13T15:00'],
    ['Error: no data', 'ERR_DLOCK_RUN_GIVEN_UP', 'ERR_DLOCK_RUN_GIVEN_UP'],
  ],
] as [string, string, Options, string[], string[]?][]) {
  test(title, async () => {
    for (const library of [current, old]) server(library, pattern, options);
    await until('03-13T20:00');
    assert.deepEqual([runs, errors], [expected, reports]);
  });
}

test('a time that the clocks skip on one server runs once', async () => {
  for (const library of [current, old]) server(library, '30 2 * * *');
  await until('03-14T20:00');
  assert.deepEqual([runs, errors], [['03-13T08:30', '03-14T08:30'], []]);
});

test('a new process neither catches up nor reports a run that is done under another period', async () => {
  const job = server(current, '0 9 * * *');
  await until('03-13T15:30');
  await job.stop();
  for (const time of ['03-13T16:10', '03-13T18:00']) {
    await until(time);
    server(old, '0 9 * * *');
  }
  await until('03-13T20:00');
  assert.deepEqual([runs, errors], [['03-13T15:00'], []]);
});

test('job.run(time) counts for the local time, but job.run() does not', async () => {
  const [first, second] = [server(current, '0 9 * * *'), server(old, '0 9 * * *')];
  await clock.passing(first.run('2027-03-13T15:00:00Z'));
  assert.deepEqual(await second.run('2027-03-13T16:00:00Z'), { ran: false, reason: 'done' });
  await until('03-13T20:00');
  assert.equal((await clock.passing(second.run())).ran, true);
});

test('an hourly job skips no run if its server gets other zone data', async () => {
  const job = server(current, '@hourly');
  await until('03-13T10:30');
  await job.stop();
  server(old, '@hourly');
  await until('03-13T12:30');
  assert.equal(runs.length, 4);
});

test('no two runs have the same local time, even when the clocks change', () => {
  const patterns = ['30 2 * * *', '0 0-3 * * *', '*/20 1,2 * * *', '15 */2 * * *', '@daily'];
  for (const [timeZone, dates] of [
    ['Europe/Berlin', ['03-27', '10-30']],
    ['America/Santiago', ['04-03', '09-04']],
    ['Australia/Lord_Howe', ['04-03', '10-02']],
    ['Antarctica/Troll', ['03-27', '10-30']],
  ] as const) {
    for (const start of dates.map((date) => Date.parse(`2027-${date}T00:00Z`) - 12 * hour)) {
      for (const pattern of patterns) {
        const timetable = readTimetable('digest', pattern, timeZone);
        const names: string[] = [];
        for (
          let time = timetable.after(start);
          time < start + 3 * day;
          time = timetable.after(time)
        )
          names.push(...[timetable.localTime?.(time) ?? []].flat());
        assert.ok(names.length >= 3);
        assert.deepEqual(names, [...new Set(names)].sort(), `${pattern} in ${timeZone}`);
      }
    }
  }
});
