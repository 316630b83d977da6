/**
 * When to ask for a lock that another library holds, such as redlock. Its release notifies nobody, so a process polls
 * although it watches the lock. All times are in milliseconds, by the monotonic clock.
 *
 * A release is usually noticed within `longestPause`. That can take three seconds after a long hold, or if Dlock had
 * handed the lease over.
 */

import { spread } from '../../base/time/pauses.js';
import { foreignHolder } from '../../base/token-format.js';
import type { Refusal } from '../../claim/answers.js';
import type { PollBudget } from '../../session/load/poll-budget.js';
import type { PollingBackoff } from './polling-backoff.js';

/** The longest pause, unless many locks are polled. By default, redlock asks every 200 milliseconds. */
const longestPause = 250;
/** For how long one holder is polled. It may be a leader, and stay for months. */
const longestPolling = 40_000;

export function hasForeignHolder({ holder }: Refusal): boolean {
  return typeof holder === 'string' && holder.startsWith(foreignHolder);
}

/**
 * Plans the next poll, and returns the pause until then.
 *
 * @param usual the pause after which the process would ask anyway. It is returned if no earlier poll is possible.
 */
export function planForeignPoll(
  budget: PollBudget,
  backoff: PollingBackoff,
  usual: number,
): number {
  const pause = Math.max(budget.backlog, Math.min(backoff.pollPause(), spread(longestPause)));
  if (pause >= usual || backoff.heldFor > longestPolling) return usual;
  budget.book();
  return pause;
}
