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
  // A refused try releases a suspect, and asks again, but only if the suspect's acquire is answered or has stalled.
  const tryOnce = () => {
    for (const claim of own) claim.abandon({ isSuspect: claim.stallsIn === 0 });
    return acquireOrWait(lock, { ...options, wait: 0 });
  };
  const recent = own.filter(({ stallsIn }) => stallsIn > 0);
  const lease = await tryOnce();
  if (lease) return lease;
  for (const claim of recent) {
    const answerOrStall = (stall: Promise<void>) => Promise.race([claim.noneInFlight(), stall]);
    await withDeadline(claim.stallsIn, options.signal, answerOrStall);
  }
  return recent.some(({ mayHaveHeld }) => mayHaveHeld) ? tryOnce() : null;
}
