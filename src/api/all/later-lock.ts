/** How `acquireAll` waits for a lock while it holds earlier ones. */
import { clock } from '../../base/clock.js';
import { StoreError } from '../../base/errors.js';
import type { HeldLease } from '../../lease/lease.js';
import type { ResolvedOptions } from '../../lease/options.js';
import type { Lock } from '../../lease/request.js';
import { noAnswer, storeError } from '../../lease/store-errors.js';
import { acquireOrWait } from '../acquire.js';
import { withDeadline } from './deadline.js';
import { type QueuedAttempt, type ReleaseTry, releaseStrays } from './strays.js';

/**
 * Resolves to null only if the store has refused the lock because of another holder.
 *
 * @param releaseTry is given if the call has tried the lock together with others, and that try may still hold it.
 */
export async function acquireLaterLock(
  lock: Lock,
  options: ResolvedOptions,
  releaseTry: ReleaseTry | undefined,
): Promise<HeldLease | null> {
  const { wait, timeout, signal } = options;
  const end = clock.monotonic() + wait;
  const tryOnce = () => acquireOrWait(lock, { ...options, wait: 0 });
  let queued: QueuedAttempt | undefined;
  const onAttempt = (attempt: QueuedAttempt) => {
    queued = attempt;
  };
  let isInDoubt = releaseTry !== undefined;
  const lease = await acquireOrWait(lock, options, onAttempt).catch((error) => {
    if (wait === 0 || clock.monotonic() < end || !(error instanceof StoreError)) throw error;
    // The earlier locks may have left too little time for an answer. Ask once, since only an answer can say "held".
    isInDoubt = true;
    return tryOnce();
  });
  if (lease || !isInDoubt) return lease;
  const releases = releaseStrays(queued, releaseTry);
  const mayHaveHeld = await withDeadline(timeout, signal, (over) => Promise.race([releases, over]));
  if (mayHaveHeld === undefined) throw storeError(lock, 'acquire', noAnswer(lock.store, timeout));
  return mayHaveHeld ? tryOnce() : null;
}
