/**
 * A stray is an attempt whose caller has stopped waiting for it. If the store has granted it, the store refuses that
 * caller's next attempt, although nobody else holds the lock. Strays are given back in the background, but there a
 * release may be delayed, or fail unnoticed.
 */
import { pause } from '../../base/clock.js';
import type { Refusal } from '../../lease/attempt.js';
import { HeldLease } from '../../lease/lease.js';
import type { LockRequest } from '../../lease/request.js';

/** Waits for the end of a try that was sent together with others, and releases it. */
export type ReleaseTry = () => Promise<void>;

/** An attempt that the local queue has made for a caller. */
export interface QueuedAttempt {
  readonly request: LockRequest;
  readonly answer: Promise<HeldLease | Refusal>;
}

/**
 * Makes sure that a caller's strays no longer hold the lock. Resolves to false if it is certain that they never did,
 * and rejects if a release fails.
 *
 * @param queued the last attempt for the caller, which must have left the local queue.
 */
export async function releaseStrays(
  queued: QueuedAttempt | undefined,
  releaseTry: ReleaseTry | undefined,
): Promise<boolean> {
  const [mayHaveHeld = false] = await Promise.all([
    queued && releaseQueued(queued),
    releaseTry?.(),
  ]);
  if (!releaseTry) return mayHaveHeld;
  // The store may have passed the lock from the try to the place that the local queue had for this caller. The pause
  // lets the local queue read its answer, and leave that place.
  await pause(1);
  if (queued?.request.isPlaceLeft) await queued.request.release();
  return true;
}

async function releaseQueued({ request, answer }: QueuedAttempt): Promise<boolean> {
  const outcome = await answer.catch(() => undefined);
  if (outcome instanceof HeldLease) {
    // A burst may still keep the lease, or be releasing it. If its lock vanished meanwhile, it would count as lost.
    if (outcome.held) outcome.discard();
    if (await outcome.releasing?.catch(() => false)) return true;
  } else if (outcome || !request.isSent) {
    // The token of a refused or unsent request may be the place of this process, with which the next caller asks.
    return false;
  }
  await request.release();
  return true;
}
