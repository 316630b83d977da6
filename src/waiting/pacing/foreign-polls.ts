/**
 * When to ask for a lock that another library holds, such as redlock. Its release notifies nobody, so a process polls
 * although it watches the lock. All times are in milliseconds, by the monotonic clock.
 *
 * The refusal's `holder` tells whether another library holds the lock. A shorter `retryAfter` could not do that job, since
 * `once`, the history of a job and the event `refused` read it as the remaining life. A release is usually noticed within
 * `longestPause`. That can take three seconds after a long hold, or if Dlock had handed the lease over.
 */

import { clock } from '../../base/time/clock.js';
import { spread } from '../../base/time/pauses.js';
import { foreignHolder } from '../../base/token-format.js';
import type { Refusal } from '../../lease/attempt.js';
import type { LockStore } from '../../store.js';
import type { PollingBackoff } from './polling-backoff.js';

/** The longest pause, unless many locks are polled. By default, redlock asks every 200 milliseconds. */
const longestPause = 250;
/** For how long one holder is polled. It may be a leader, and stay for months. */
const longestPolling = 40_000;
/** Each poll uses up this much of its store's time, so all locks of a store share 500 polls a second. */
const timePerPoll = 2;

/** Until when the polls that are planned have used up each store's time. */
const bookedUntil = new WeakMap<LockStore, number>();

export function hasForeignHolder({ holder }: Refusal): boolean {
  return typeof holder === 'string' && holder.startsWith(foreignHolder);
}

/**
 * Plans the next poll, and returns the pause until then.
 *
 * @param usual the pause after which the process would ask anyway. It is returned if no earlier poll is possible.
 */
export function planForeignPoll(store: LockStore, backoff: PollingBackoff, usual: number): number {
  const present = clock.monotonic();
  const backlog = Math.max(0, (bookedUntil.get(store) ?? present) - present);
  const pause = Math.max(backlog, Math.min(backoff.pollPause(), spread(longestPause)));
  if (pause >= usual || backoff.heldFor > longestPolling) return usual;
  bookedUntil.set(store, present + backlog + timePerPoll);
  return pause;
}
