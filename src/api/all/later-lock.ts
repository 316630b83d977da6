/** How `acquireAll` waits for a lock while it holds earlier ones. */

import { StoreError } from '../../base/errors/errors.js';
import { clock } from '../../base/time/clock.js';
import type { LockAttempt } from '../../lease/attempt.js';
import type { HeldLease } from '../../lease/lease.js';
import type { ResolvedOptions } from '../../lease/options.js';
import { noAnswer, reportStoreError } from '../../requests/store-errors.js';
import type { Lock } from '../../session/session.js';
import { LocalQueue } from '../../waiting/local-queue.js';
import type { Waiter } from '../../waiting/waiter.js';
import { acquireOrWait, outcomeOf } from '../acquire.js';
import { withDeadline } from './deadline.js';

/**
 * Resolves to null only if the store has refused the lock because of another holder, and not because it has granted
 * an earlier attempt of this call.
 *
 * @param jointTry is given if the call has tried the lock together with others, and that try may still hold it.
 */
export async function acquireLaterLock(
  lock: Lock,
  options: ResolvedOptions,
  jointTry: LockAttempt | undefined,
): Promise<HeldLease | null> {
  const { wait, timeout, signal } = options;
  signal?.throwIfAborted();
  const end = clock.monotonic() + wait;
  const tryOnce = () => acquireOrWait(lock, { ...options, wait: 0 });
  const waiter = wait > 0 ? LocalQueue.at(lock).join(options) : undefined;
  let isInDoubt = jointTry !== undefined;
  const lease = await (waiter ? outcomeOf(waiter) : tryOnce()).catch((error) => {
    if (wait === 0 || clock.monotonic() < end || !(error instanceof StoreError)) throw error;
    // The earlier locks may have left too little time for an answer. Ask once, since only an answer can say "held".
    isInDoubt = true;
    return tryOnce();
  });
  if (lease || !isInDoubt) return lease;
  const releases = releaseOwnAttempts(waiter, jointTry);
  const mayHaveHeld = await withDeadline(timeout, signal, (over) => Promise.race([releases, over]));
  if (mayHaveHeld === undefined)
    throw reportStoreError(lock, 'acquire', noAnswer(lock.session.store, timeout));
  return mayHaveHeld ? tryOnce() : null;
}

/** Resolves to false if it is certain that neither the caller's last attempt nor its joint try has held the lock. */
async function releaseOwnAttempts(waiter?: Waiter, jointTry?: LockAttempt): Promise<boolean> {
  const queued = waiter?.lastAttempt;
  if (!jointTry) return queued?.ensureReleased() ?? false;
  await Promise.all([queued?.ensureReleased(), jointTry.ensureReleased()]);
  // The release of the joint try may have reserved the lock for this caller's place in the store's queue. If the process
  // has left that place, withdraw the reservation, or the store would refuse the caller's next try.
  if (queued && (await waiter.queue.leavePlaceOf(queued))) await queued.request.release();
  return true;
}
