/** `job.run`: runs the body now, under the job's lock. */
import type { Outcome } from '../api/locked.js';
import { requirements } from '../base/arguments/arguments.js';
import { isTemporal, type TemporalValue } from '../base/arguments/temporal.js';
import { forCaller } from '../base/errors/caller-stacks.js';
import { clock } from '../base/time/clock.js';
import { enterGroup } from './group.js';
import { type JobLock, lockJob, type Result, runAttempt } from './job-attempt.js';
import { jobNamed, type Plan } from './plan.js';
import { RunRecords } from './records.js';
import { type Slot, slotAt } from './timetable.js';

export type RunTime = Date | string | TemporalValue<'Instant' | 'ZonedDateTime'>;

export async function runByHand(
  plan: Plan,
  time: RunTime | undefined,
): Promise<Outcome<unknown, 'held' | 'done'>> {
  const records = new RunRecords(plan, time === undefined ? extraSlot(plan) : readSlot(plan, time));
  let result: Result;
  try {
    result = await attemptByHand(plan, records);
  } catch (error) {
    throw forCaller(error, plan.shutdown.stopping);
  }
  if ('error' in result) throw result.error;
  if (result.outcome !== 'ran') return { ran: false, reason: result.outcome };
  return { ran: true, value: result.value };
}

/** Rejects only if the body has not started. */
async function attemptByHand(plan: Plan, records: RunRecords): Promise<Result> {
  const lock = (await lockJob(plan, 0)) ?? (await lockAfterPreemption(plan));
  if (!lock) return { outcome: 'held' };
  plan.heldByHandUntil = Infinity;
  try {
    const attempts = await records.withLocalTime(await records.read());
    if (attempts === 'done') return { outcome: 'done' };
    if (plan.group && !(await enterGroup(plan, plan.group, lock, 0))) return { outcome: 'held' };
    const result = await runAttempt(plan, records, lock.lease, attempts.count + 1);
    const hasSucceeded =
      'isDone' in result ? result.isDone : ['ran', 'unrecorded'].includes(result.outcome);
    if (hasSucceeded) records.noteSuccess('success by hand');
    return result;
  } finally {
    plan.heldByHandUntil = clock.wall();
    await lock.release();
  }
}

/**
 * An operator's script schedules the job only to call `job.run`, often just after a run was missed. Its own catch-up must
 * not make that call say `held`.
 */
async function lockAfterPreemption(plan: Plan): Promise<JobLock | undefined> {
  if (!plan.preemptCatchUp) return undefined;
  await plan.preemptCatchUp();
  return lockJob(plan, 0);
}

let lastExtra = -Infinity;

/**
 * The slot of a run outside the timetable. `recordIn` needs a period that no other run has, so this period includes
 * milliseconds, and differs from that of the last such run.
 */
function extraSlot({ timetable }: Plan): Slot {
  const time = Math.floor(clock.wall());
  lastExtra = Math.abs(time - lastExtra) < 1_000 ? Math.max(time, lastExtra + 1) : time;
  const period = new Date(lastExtra).toISOString();
  return { time, end: timetable.after(time), period, isExtra: true };
}

function readSlot({ name, timetable }: Plan, given: RunTime): Slot {
  const must = requirements(jobNamed(name));
  const time = epochMsOf(given);
  const kinds =
    'be a Date, an Instant or ZonedDateTime of Temporal, or a valid period such as "2026-11-24T05:00:00Z"';
  must(TypeError, !Number.isNaN(time), 'The time of a run', kinds, given);
  const slot = slotAt(timetable, timetable.after(time - 1));
  // A run in the future would be done now, and skipped when it is due.
  const latest = timetable.latest(clock.wall());
  const example = latest === -Infinity ? '' : `, such as "${slotAt(timetable, latest).period}"`;
  const due = `be one at which the job is due${example}`;
  must(RangeError, slot.time === time, 'The time of a run', due, new Date(time).toISOString());
  return slot;
}

/** ISO 8601 with a zone. Without one, a string would mean another time on each machine. */
const isoTime = /^(\d{4}-\d\d-(\d\d))[T ]\d\d:\d\d(:\d\d(\.\d+)?)?(Z|[+-]\d\d:?\d\d)$/;

/** NaN unless the value names exactly one moment. */
function epochMsOf(given: RunTime): number {
  if (isTemporal(given, 'Instant', 'ZonedDateTime')) return given.epochMilliseconds;
  if (typeof given === 'string') {
    // `Date.parse` guesses: it reads 01-02-2026 as the 2nd of January, and the 30th of February as a day in March.
    const [time = '', date = '', day] = isoTime.exec(given.trim()) ?? [];
    return new Date(date).getUTCDate() === Number(day) ? Date.parse(time) : NaN;
  }
  // Like a Date, the objects of Day.js and Luxon have their time in `valueOf`. In those of Temporal, that method throws.
  const isDateLike = typeof given === 'object' && given !== null && !(Symbol.toStringTag in given);
  const ms = isDateLike ? given.valueOf?.() : undefined;
  return typeof ms === 'number' ? new Date(ms).getTime() : NaN;
}
