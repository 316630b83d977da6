/** How `acquireAll` waits for a lock while it holds earlier ones. */

import { StoreError } from '../../base/errors/errors.js';
import { clock } from '../../base/time/clock.js';
import type { Claim } from '../../claim/claim.js';
import type { HeldLease } from '../../lease/lease.js';
import type { ResolvedOptions } from '../../lease/options.js';
import type { Lock } from '../../session/session.js';
import { LocalQueue } from '../../waiting/local-queue.js';
import { acquireOrWait, outcomeOf } from '../acquire.js';
import { withDeadline } from './deadline.js';

/**
 * Resolves to null only if the store has refused the lock because of another holder. If the wait ends without an answer,
 * or the call's own claims may have kept it out, the call tries once more.
 *
 * @param jointTry the claim with which the call has tried the lock together with others.
 */
export async function acquireLaterLock(
  lock: Lock,
  options: ResolvedOptions,
  jointTry: Claim | undefined,
): Promise<HeldLease | null> {
  const { wait, signal } = options;
  signal?.throwIfAborted();
  const own = jointTry?.needsRelease ? [jointTry] : [];
  if (wait > 0) {
    const end = clock.monotonic() + wait;
    const queue = LocalQueue.at(lock);
    const waiter = queue.join(options);
    try {
      const lease = await outcomeOf(waiter);
      if (lease || own.length === 0) return lease;
    } catch (error) {
      // The earlier locks may have left too little time for an answer.
      if (clock.monotonic() < end || !(error instanceof StoreError)) throw error;
    }
    if (waiter.claim && queue.cede(waiter.claim)) own.push(waiter.claim);
  }
  return tryBeside(own, lock, options);
}

/** Tries once, and makes sure that none of the call's `own` claims has caused a refusal. */
async function tryBeside(
  own: readonly Claim[],
  lock: Lock,
  options: ResolvedOptions,
): Promise<HeldLease | null> {
  const tryOnce = () => acquireOrWait(lock, { ...options, wait: 0 });
  // A refused try releases the suspects, and asks again. A claim that is still asking could take the lock after that.
  const asking = own.filter(({ pendingAnswer }) => pendingAnswer);
  for (const claim of own) claim.abandon({ isSuspect: !claim.pendingAnswer });
  const lease = await tryOnce();
  if (lease || asking.length === 0) return lease;
  const answers = Promise.allSettled(asking.map(({ pendingAnswer }) => pendingAnswer));
  await withDeadline(options.timeout, options.signal, (end) => Promise.race([answers, end]));
  if (!asking.some(({ mayHaveHeld }) => mayHaveHeld)) return null;
  for (const claim of asking) claim.abandon({ isSuspect: true });
  return tryOnce();
}
