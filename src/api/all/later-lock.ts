/** How `acquireAll` waits for a lock while it holds earlier ones. */

import { StoreError } from '../../base/errors/errors.js';
import { clock } from '../../base/time/clock.js';
import type { Claim } from '../../claim/claim.js';
import { noAnswer, reportStoreError } from '../../claim/store-errors.js';
import type { HeldLease } from '../../lease/lease.js';
import type { ResolvedOptions } from '../../lease/options.js';
import { withdrawn } from '../../session/load/admission.js';
import type { Lock } from '../../session/session.js';
import { LocalQueue } from '../../waiting/local-queue.js';
import type { Waiter } from '../../waiting/waiter.js';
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
  const joint = jointTry?.needsRelease ? jointTry : undefined;
  let isInDoubt = joint !== undefined;
  const lease = await (waiter ? outcomeOf(waiter) : tryOnce()).catch((error) => {
    if (wait === 0 || clock.monotonic() < end || !(error instanceof StoreError)) throw error;
    // The earlier locks may have left too little time for an answer. Ask once, since only an answer can say "held".
    isInDoubt = true;
    return tryOnce();
  });
  if (lease || !isInDoubt) return lease;
  const freed = releaseOwnClaims(joint, waiter, queue);
  const mayHaveHeld = await withDeadline(timeout, signal, (over) => Promise.race([freed, over]));
  if (mayHaveHeld === undefined)
    throw reportStoreError(lock, 'acquire', noAnswer(lock.session.store, timeout));
  return mayHaveHeld ? tryOnce() : null;
}

/** Resolves to false if neither claim can have had the lock, and otherwise to true once their releases have ended. */
async function releaseOwnClaims(
  joint?: Claim,
  waiter?: Waiter,
  queue?: LocalQueue,
): Promise<boolean> {
  const [answer] = await Promise.allSettled([waiter?.lastAnswer, joint?.pendingAnswer]);
  const mayBeGranted =
    answer.status === 'rejected' ? answer.reason !== withdrawn : answer.value?.granted;
  if (!joint && !mayBeGranted) return false;
  // The next caller may be asking with the waiter's place.
  await waiter?.claim?.pendingAnswer?.catch(() => {});
  // The release of the joint try may reserve the lock for the waiter's place, so that place has to go, too.
  if (waiter?.claim) queue?.abandonUnlessUsed(waiter.claim);
  // Their clean-ups may be waiting in line, or pausing after a failure.
  const releases = [joint, waiter?.claim].map(
    (claim) => claim?.state === 'abandoned' && claim.needsRelease && claim.release(),
  );
  // If a release fails, its claim becomes a suspect. The next try is sure to release only one suspect.
  const [ofJoint, ofPlace] = await Promise.allSettled(releases);
  if (ofJoint?.status === 'rejected' && ofPlace?.status === 'rejected') throw ofJoint.reason;
  return true;
}
