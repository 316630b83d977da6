/** The arguments of `schedule`: their types, checks and defaults. */
import type { Run } from '../api/run.js';
import { readTime, requirements } from '../base/arguments.js';
import type { Duration } from '../base/duration.js';
import { lockNamed } from '../base/names.js';
import type { Lease } from '../lease/lease.js';
import { checkBody, type ResolvedOptions, resolveOptions } from '../lease/options.js';
import type { Lock } from '../lease/request.js';
import { Timetable } from './timetable.js';

/** The second argument of the body of `schedule`. */
export interface ScheduledRun extends Run {
  /** When the run was due. It is the same on every server, however late the body starts. */
  readonly time: Date;
  /** That time in UTC, such as `2026-11-24T05:00:00Z`. `once` and `dlock --once` can name the same run by it. */
  readonly period: string;
}

/** Options of `schedule`. Give all servers the same ones. */
export interface ScheduleOptions {
  /** The time zone of the pattern, such as `Europe/Berlin`. Default: UTC, whatever the machine's zone is. */
  timeZone?: string | undefined;
  /** The time to live of the lease, and the pause before a takeover. Default: that of the store, or else 30 seconds. */
  ttl?: Duration | undefined;
  /** How long the body may take. After that, its signal aborts, and another server tries. Default: `Infinity`. */
  maxHold?: Duration | undefined;
  /** How long this server stands by for a run. 0: it tries once. Default: until the next run is due. */
  wait?: Duration | undefined;
  /** At the start, also do the latest due run, if it is no older than this and is not done. Default: 0, off. */
  catchUp?: Duration | undefined;
  /** Stops the job, as `stop` does. */
  signal?: AbortSignal | undefined;
  /**
   * Called for a run that failed or was missed. Also called, without a period, if the store cannot be used at the
   * start. Default: a process warning.
   */
  onError?:
    | ((error: unknown, run: { name: string; period: string | undefined }) => unknown)
    | undefined;
}

/** The checked arguments. */
export interface Plan extends Lock, Pick<ScheduleOptions, 'onError'> {
  readonly timetable: Timetable;
  readonly body: (lease: Lease, run: ScheduledRun) => unknown;
  readonly terms: ResolvedOptions;
  readonly catchUp: number;
}

const known = ['timeZone', 'ttl', 'maxHold', 'wait', 'catchUp', 'signal', 'onError'];

export function readPlan(
  { store, name }: Lock,
  pattern: string,
  body: Plan['body'],
  options: ScheduleOptions,
): Plan {
  const terms = resolveOptions(store, name, options, known, Infinity);
  const owner = lockNamed(name);
  const { timeZone, onError } = options;
  const timetable = new Timetable(owner, pattern, timeZone);
  checkBody(name, body);
  const isHandler = onError === undefined || typeof onError === 'function';
  requirements(owner)(TypeError, isHandler, 'onError', 'be a function', onError);
  // After `maxTtl`, the store has forgotten that a run is done.
  const catchUp = readTime(owner, 'catchUp', options.catchUp ?? 0, 0, store.maxTtl);
  return { store, name, timetable, body, terms, catchUp, onError };
}
