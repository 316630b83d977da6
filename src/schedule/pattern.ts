/** Reads the pattern of a schedule: a cron pattern or an interval. */
import { millisecondsOf, requirements } from '../base/arguments/arguments.js';
import { parseDuration } from '../base/arguments/duration.js';
import { checkLength } from '../base/arguments/lengths.js';
import { isTemporal, type TemporalValue } from '../base/arguments/temporal.js';
import { cronTimetable } from './cron.js';
import type { Timetable } from './timetable.js';

export type Pattern = string | TemporalValue<'Duration'>;

/**
 * @param job names the job in messages.
 * @throws TypeError or RangeError for an invalid pattern or time zone, and for a pattern that is never due.
 */
export function readTimetable(job: string, pattern: Pattern, timeZone = 'UTC'): Timetable {
  checkLength(`The pattern of ${job}`, pattern);
  checkLength(`timeZone of ${job}`, timeZone);
  const must = requirements(job);
  // croner reads a string with a colon as a single date.
  const isPattern =
    typeof pattern === 'string' ? !pattern.includes(':') : isTemporal(pattern, 'Duration');
  const kinds = 'be a cron pattern such as "0 * * * *", or an interval such as "90m"';
  must(TypeError, isPattern, 'The pattern', kinds, pattern);
  const isZone = typeof timeZone === 'string' && timeZone !== '';
  must(TypeError, isZone, 'timeZone', 'be a name such as "Europe/Berlin"', timeZone);
  let interval = pattern;
  if (typeof pattern === 'string') {
    interval = pattern.trim().replace(/^@every\s+/i, '');
    if (parseDuration(interval) === undefined) return cronTimetable(job, pattern, timeZone);
  }

  const ms = millisecondsOf(job, 'The interval', interval);
  const isInRange = ms >= 1_000 && ms % 1_000 === 0 && ms <= longestInterval;
  must(RangeError, isInRange, 'The interval', 'be whole seconds, from "1s" to "10y"', `${pattern}`);
  const noZone = 'be left out with an interval; for local times, use a cron pattern';
  must(RangeError, timeZone === 'UTC', 'timeZone', noZone, timeZone);
  return intervalTimetable(ms);
}

const longestInterval = 10 * 365.25 * 24 * 3_600_000;

/** The runs are due at the multiples of `ms` since 1970, so all servers agree, whenever they were started. */
function intervalTimetable(ms: number): Timetable {
  const latest = (time: number) => Math.floor(time / ms) * ms;
  return { id: `@every ${ms / 1_000}s`, latest, after: (time) => latest(time) + ms };
}
