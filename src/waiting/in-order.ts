/** Reads the answers to attempts that were sent together, as if they had been sent one after the other. */
import type { Refusal } from '../lease/attempt.js';
import { inBackground } from '../lease/background.js';
import { HeldLease } from '../lease/lease.js';
import type { LockStore } from '../store.js';

/** Undefined if the attempt has to be made again, since the process was paused. */
type Answer = HeldLease | Refusal | undefined;

/**
 * - `granted`: all leases were taken.
 * - `refused`: the store has refused an attempt.
 * - `late`: the process was paused, or a lease has ended before its turn came.
 */
export type Ending = 'granted' | 'refused' | 'late';

/**
 * Passes the leases to `take` in order, until an attempt has brought no valid lease. If that attempt has failed, this
 * rejects with its error.
 *
 * The remaining leases are given back. Their answers are not awaited, since they may take longer than a caller waits.
 */
export async function takeInOrder(
  store: LockStore,
  answers: readonly Promise<Answer>[],
  take: (lease: HeldLease, index: number) => void,
): Promise<Ending> {
  const caught = answers.map((answer) => answer.catch(() => {}));
  let taken = 0;
  try {
    for (const answer of answers) {
      const lease = await answer;
      if (!(lease instanceof HeldLease)) return lease ? 'refused' : 'late';
      if (!lease.held) return 'late';
      take(lease, taken++);
    }
    return 'granted';
  } finally {
    for (const answer of caught.slice(taken)) void inBackground(store, answer.then(discard));
  }
}

function discard(answer: unknown): void {
  if (answer instanceof HeldLease) answer.discard();
}
