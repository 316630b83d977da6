/** How `acquireAll` waits for a lock while it holds earlier ones. */

import { StoreError } from '../../base/errors/errors.js';
import { clock } from '../../base/time/clock.js';
import type { Claim } from '../../claim/claim.js';
import { noAnswer, reportStoreError } from '../../claim/store-errors.js';
import type { HeldLease } from '../../lease/lease.js';
import type { ResolvedOptions } from '../../lease/options.js';
import type { Lock } from '../../session/session.js';
import { LocalQueue } from '../../waiting/local-queue.js';
import { acquireOrWait, outcomeOf } from '../acquire.js';
import { withDeadline } from './deadline.js';

/**
 * Resolves to null only if the store has refused the lock because of another holder, and not because of one of the
 * call's own claims.
 *
 * @param jointTry the claim with which the call has tried the lock together with others.
 */
export async function acquireLaterLock(
  lock: Lock,
  options: ResolvedOptions,
  jointTry: Claim | undefined,
): Promise<HeldLease | null> {
  const { wait, timeout, signal } = options;
  signal?.throwIfAborted();
  const end = clock.monotonic() + wait;
  const tryOnce = () => acquireOrWait(lock, { ...options, wait: 0 });
  const queue = wait > 0 ? LocalQueue.at(lock) : undefined;
  const waiter = queue?.join(options);
  let isInDoubt = jointTry?.needsRelease === true;
  const lease = await (waiter ? outcomeOf(waiter) : tryOnce()).catch((error) => {
    if (wait === 0 || clock.monotonic() < end || !(error instanceof StoreError)) throw error;
    // The earlier locks may have left too little time for an answer. Ask once, since only an answer can say "held".
    isInDoubt = true;
    return tryOnce();
  });
  if (lease || !isInDoubt) return lease;
  const own = [jointTry, waiter?.claim].filter((claim) => claim !== undefined);
  const freed = awaitRelease(own, queue);
  const mayHaveHeld = await withDeadline(timeout, signal, (over) => Promise.race([freed, over]));
  if (mayHaveHeld === undefined)
    throw reportStoreError(lock, 'acquire', noAnswer(lock.session.store, timeout));
  return mayHaveHeld ? tryOnce() : null;
}

/** Resolves to false if none of the claims can have had the lock, and otherwise to true once they are released. */
async function awaitRelease(claims: Claim[], queue: LocalQueue | undefined): Promise<boolean> {
  await Promise.allSettled(claims.map(({ pendingAnswer }) => pendingAnswer));
  if (!claims.some(({ mayHaveHadLock }) => mayHaveHadLock)) return false;
  // The release of one claim may reserve the lock for the place of the other, so that place has to go, too.
  for (const claim of claims) queue?.abandonUnlessUsed(claim);
  // Their clean-ups may be waiting in line, or pausing after a failure.
  const left = claims.filter(({ state, needsRelease }) => state === 'abandoned' && needsRelease);
  await Promise.all(left.map((claim) => claim.release()));
  return true;
}
