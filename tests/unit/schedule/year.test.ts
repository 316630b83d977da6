/**
 * Runs on three servers whose clocks differ, in zones with summer time. Lord Howe shifts by half an hour. The tests cover
 * the days around each shift, and with DLOCK_ALL_CASES a whole year.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { pathToFileURL } from 'node:url';
import { readTimetable } from '../../../src/schedule/pattern.js';
import { MemoryStore } from '../../../src/stores/memory/index.js';
import { useFakeClock } from '../../support/fake-clock.js';
import { compile } from '../../support/workers.js';

const clock = useFakeClock();
const [halfHour, day] = [1_800_000, 86_400_000];
const library = pathToFileURL(compile(new URL('server.ts', import.meta.url)));
const servers = await Promise.all(
  [7_000, 0, -9_000].map(async (offset) => {
    const copy: typeof import('./server.js') = await import(`${library}?${offset}`);
    copy.useClock({
      wall: () => clock.wall() + offset,
      monotonic: () => clock.monotonic(),
      setTimer: (callback, ms) => clock.setTimer(callback, ms),
      clearTimer: (timer) => clock.clearTimer(timer),
    });
    return copy;
  }),
);

/** The scheduled times of all bodies that ran. */
async function runsOf(
  pattern: string,
  timeZone: string,
  start: number,
  days: number,
): Promise<number[]> {
  clock.step(start - 60_000 - clock.wall());
  const store = new MemoryStore();
  const runs: number[] = [];
  const errors: unknown[] = [];
  const options = { timeZone, onError: (error: unknown) => errors.push(error) };
  const jobs = servers.map(({ schedule }) =>
    schedule(store, 'import', pattern, (_, { time }) => runs.push(+time), options),
  );
  const timetable = readTimetable('import', pattern, timeZone);
  await clock.advance(0);
  for (let due = Number(jobs[0]?.next); due < start + days * day; due = Number(jobs[0]?.next)) {
    clock.block(due - 10_000 - clock.wall());
    await clock.advance(20_000);
    assert.equal(timetable.latest(clock.wall()), due);
  }
  await Promise.all(jobs.map((job) => job.stop()));
  assert.deepEqual(errors, []);
  return runs;
}

// Each daily time is one that its zone skips or repeats.
for (const [timeZone, daily, offset, changes] of [
  ['Europe/Berlin', '30 2 * * *', '+01:00', ['03-27', '10-30']],
  ['Europe/London', '30 1 * * *', '+00:00', ['03-27', '10-30']],
  ['Australia/Lord_Howe', '15 2 * * *', '+11:00', ['04-03', '10-02']],
] as const) {
  const midnight = (date: string) => Date.parse(`2027-${date}T00:00${offset}`);

  const [dates, days] = process.env.DLOCK_ALL_CASES ? [['01-01'], 365] : [changes, 3];
  for (const date of dates) {
    test(`${timeZone}: a daily job runs once on each day, for ${days} days from ${date}`, async () => {
      const runs = await runsOf(daily, timeZone, midnight(date), days);
      const { format } = new Intl.DateTimeFormat('en', { timeZone });
      assert.deepEqual([runs.length, new Set(runs.map(format)).size], [days, days]);
    });

    test(`${timeZone}: an hourly job runs once at each full hour, for ${days} days from ${date}`, async () => {
      const { format } = new Intl.DateTimeFormat('en', { timeZone, minute: 'numeric' });
      const halfHours = Array.from(
        { length: days * 48 },
        (_, index) => midnight(date) + index * halfHour,
      );
      const fullHours = halfHours.filter((time) => Number(format(time)) === 0);
      assert.deepEqual(await runsOf('0 * * * *', timeZone, midnight(date), days), fullHours);
    });
  }
}
