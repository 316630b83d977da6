/**
 * Reads the argument of `job.stop`. That method can be an event listener, and then gets whatever the event carries: the
 * name of a signal, a message, an error or a worker. It must ignore these, but never a value that may be meant as its
 * grace period.
 */
import { checkOptions, isOptionsObject } from '../base/arguments/arguments.js';
import type { Duration } from '../base/arguments/duration.js';
import { isTemporal } from '../base/arguments/temporal.js';
import { readWait } from '../lease/options.js';
import { jobNamed } from './plan.js';

const known = ['wait'];

/** Undefined if the caller has given no grace period. @throws TypeError or RangeError. */
export function readGraceMs(name: string, given: unknown): number | undefined {
  const stop = `stop() of ${jobNamed(name)}`;
  // The time until a deadline that has passed is negative, and so is the code of a child process that could not start.
  if (typeof given === 'number') return readWait(stop, Math.max(0, given));
  if (isMeantAsTime(given)) return readWait(stop, given);
  if (!isMeantAsOptions(given)) return undefined;
  checkOptions(stop, given, known);
  return given.wait == null ? undefined : readWait(stop, given.wait);
}

/** Also true for an invalid time, such as `'25'` or `'PT25S'`, so that the caller is told what to write. */
function isMeantAsTime(given: unknown): given is Duration {
  if (typeof given !== 'string') return typeof given === 'bigint' || isTemporal(given, 'Duration');
  return /^([-+.]?\d[\w.,: ]*|PT?\d.*|forever|Infinity)$/i.test(given.trim());
}

/** Also true for an object that may stand for a deadline: a signal, a promise, a date, or the duration of a library. */
function isMeantAsOptions(given: unknown): given is { wait?: Duration } {
  if (typeof given !== 'object' || given === null) return false;
  return (
    isOptionsObject(given, known) ||
    /^(Temporal\.\w+|AbortSignal|AbortController|Promise)$/.test(
      Object(given)[Symbol.toStringTag],
    ) ||
    typeof given.valueOf() === 'number'
  );
}
