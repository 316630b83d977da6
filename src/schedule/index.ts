/**
 * Runs a job by a cron pattern, on one of many servers. Requires the package `croner`.
 *
 * @module dlock-js/schedule
 */
import { onAbort } from '../base/abort.js';
import { clock } from '../base/clock.js';
import { asyncDispose } from '../base/dispose.js';
import { periodLock } from '../base/names.js';
import type { Lease } from '../lease/lease.js';
import { LockRequest } from '../lease/request.js';
import { newToken } from '../lease/token.js';
import type { LockStore } from '../store.js';
import { sleepUnlessAborted } from '../waiting/sleep.js';
import { type Plan, readPlan, type ScheduledRun, type ScheduleOptions } from './plan.js';
import { reportError } from './report.js';
import { Standby, shortestRetain } from './standby.js';

export type { ScheduledRun, ScheduleOptions };

/** A schedule on this server. It keeps the process alive until it is stopped. `await using` stops it. */
export interface Job extends AsyncDisposable {
  /** When the next run is due. Undefined once the job is stopped. */
  readonly next: Date | undefined;
  /**
   * Aborts the signal of a running body, waits for the body, and releases the lock, so that another server takes over.
   * Never rejects. The body may call it, but must not await it.
   */
  stop(): Promise<void>;
}

/** An attempt is punctual if it is granted within this many milliseconds. */
const tolerance = 1_000;

/** Timers ignore suspensions and changes of the system time. So the time is checked this often, in milliseconds. */
const longestSleep = 30_000;

/**
 * Runs `body` once each time that `pattern` is due, on one of the servers that make this call. The others stand by, and
 * one takes over if the body throws, its server dies, or the store fails.
 *
 * ```ts
 * schedule(store, 'import', '0 * * * *', ({ signal }, { time }) => runImport(time, signal));
 * ```
 *
 * @param pattern a cron pattern with five fields, or six with the seconds first, or a name such as `@daily`.
 * @param body must end soon after `lease.signal` aborts. The run is then not done, even if the body returns.
 * @throws TypeError or RangeError for invalid arguments, before any request. All later errors go to `onError`.
 */
export function schedule(
  store: LockStore,
  name: string,
  pattern: string,
  body: (lease: Lease, run: ScheduledRun) => unknown,
  options: ScheduleOptions = {},
): Job {
  const plan = readPlan({ store, name }, pattern, body, options);
  const { timetable, catchUp } = plan;
  const { signal } = plan.terms;
  const stopping = new AbortController();
  const stopped = stopping.signal;
  if (signal?.aborted) stopping.abort(signal.reason);
  const stopListening = signal && onAbort(signal, () => stopping.abort(signal.reason));

  const start = clock.wall();
  const latest = catchUp > 0 ? timetable.latest() : -Infinity;
  let due = start - latest <= catchUp ? latest : timetable.after(start);

  async function repeat(): Promise<void> {
    let punctualUntil = -Infinity;
    while (!stopped.aborted) {
      const time = clock.wall();
      if (time < due) {
        await sleepUnlessAborted(Math.min(due - time, longestSleep), stopped);
        // A clock that was far ahead has been corrected. Do not wait for it to get there again.
        if (clock.wall() < time - shortestRetain) due = timetable.after(clock.wall());
        punctualUntil = due + tolerance;
      } else {
        const standby = new Standby(plan, due, stopped);
        await standby.attend(punctualUntil);
        due = standby.slot.end;
        // If the next run is due already, another server may be at work, unless this one held the lock until just now.
        punctualUntil = standby.soleHolderUntil + tolerance;
      }
    }
  }

  const ended = Promise.all([probe(plan, stopped), repeat()]).finally(stopListening);
  const stop = async () => {
    stopping.abort();
    await ended;
  };
  return {
    get next() {
      return stopped.aborted ? undefined : new Date(Math.max(due, timetable.after(clock.wall())));
    },
    stop,
    [asyncDispose]: stop,
  };
}

/** Reports a wrong password or a missing table now, rather than at the first run. It leaves the job's own lock alone. */
async function probe(plan: Plan, stopped: AbortSignal): Promise<void> {
  if (stopped.aborted) return;
  const lock = { store: plan.store, name: periodLock(plan.name, 'startup check') };
  const request = new LockRequest(lock, newToken(), plan.terms);
  try {
    await request.attempt(stopped);
  } catch (error) {
    if (!stopped.aborted) void reportError(plan, error);
  }
  if (request.isSent) request.giveBack();
}
