/** Decides what a server does about a run that is not done. `INTERNALS.md` shows the same table. */
import type { Attempts } from './format.js';

/**
 * This server's part in a run.
 *
 * - `due`: the job was scheduled here when the run became due, or `catchUp` covers the run
 * - `tried`: it came later, but has since made an attempt. Right after its attempt, a `due` server counts as `tried` too
 * - `late`: it came later, or its `wait` has ended while another server held the lock
 * - `expecting`: it came later, and knows that the job existed when the run was due
 */
export type Part = 'due' | 'tried' | 'late' | 'expecting';

export interface Situation {
  readonly attempts: Attempts;
  readonly part: Part;
  /** Whether the next run is due, or `wait` has ended. */
  readonly isOver: boolean;
  /** Whether the job was scheduled here at most a ttl after the run's time had run out. */
  readonly cameInTime: boolean;
  /** Whether even a server that came later is to begin the run: it waits for its group, or is to be caught up. */
  readonly isPending: boolean;
}

/** The options of the job. */
export interface Retries {
  readonly attempts?: number | undefined;
  readonly retryDelay: number;
}

export type Verdict =
  | { readonly do: 'leave' | 'give up' | 'report' }
  /** `pause`: how many milliseconds to wait first, without the job's lock. */
  | { readonly do: 'begin'; readonly pause: number };

/** A job may kill or block each process that runs it. Without `attempts`, this many such attempts end a run. */
const mostDeaths = 3;

/**
 * A job may also make each process shut down. Without `attempts`, a run begins at most this often. That leaves room for
 * a rolling deployment, which can stop a long job once on each server.
 */
const mostAttempts = 20;

/** The longest pause before a retry, in milliseconds. A longer `retryDelay` is kept, but does not grow. */
const longestPause = 3_600_000;

export function decide(
  { attempts: { count, unended, last }, part, isOver, cameInTime, isPending }: Situation,
  { attempts: limit, retryDelay }: Retries,
): Verdict {
  const isExhausted =
    limit === undefined ? count >= mostAttempts || unended >= mostDeaths : count >= limit;
  // In these two cases, the server of the failed attempt has reported its error.
  if (last === 'failed' && limit === undefined && part !== 'due') return { do: 'leave' };
  if (last === 'failed' && cameLater(part) && (isExhausted || (isOver && !cameInTime)))
    return { do: 'leave' };
  if (isExhausted) return { do: 'give up' };
  if (count === 0 && cameLater(part) && !isPending)
    return { do: part === 'expecting' ? 'report' : 'leave' };
  if (isOver) return { do: 'report' };
  return { do: 'begin', pause: last === 'failed' ? pauseAfter(count, retryDelay) : 0 };
}

/** Whether the server only looks on, or resumes the work of others. */
export function cameLater(part: Part): boolean {
  return part === 'late' || part === 'expecting';
}

/** The pause after the attempt with this number has failed, in milliseconds. */
export function pauseAfter(attempt: number, retryDelay: number): number {
  // The exponent is limited, since 0 times Infinity is NaN.
  const doubled = retryDelay * 2 ** Math.min(attempt - 1, 32);
  return Math.max(retryDelay, Math.min(doubled, longestPause));
}
