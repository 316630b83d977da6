/** Runs the command under the locks that the user named: one lock, several, or one lock once per period. */
import {
  AcquireTimeoutError,
  acquireAll,
  type Lease,
  type Leases,
  type LockStore,
  locked,
  once,
} from '../index.js';
import type { Settings } from './arguments.js';

export type Outcome = { ran: true } | { ran: false; reason: 'held' | 'done' };

/** @param wait how long to wait for the lock from now on, in milliseconds; `settings.wait` may be partly used up. */
export async function runUnderLocks(
  store: LockStore,
  { name, also, ttl, minHold, maxHold, limit, period, retain }: Settings,
  { wait, signal }: { wait: number; signal: AbortSignal },
  body: (held: Lease | Leases) => Promise<void>,
): Promise<Outcome> {
  const options = { ttl, wait, minHold, maxHold, signal };
  if (period !== undefined) return once(store, name, period, body, { ...options, retain });
  if (also.length === 0) return locked(store, name, body, { ...options, limit });
  // `locked` takes only one lock, so several locks are acquired and released here.
  const leases = await acquireAll(store, [name, ...also], { ...options, limit }).catch((error) => {
    if (error instanceof AcquireTimeoutError) return undefined;
    throw error;
  });
  if (!leases) return { ran: false, reason: 'held' };
  try {
    await body(leases);
  } catch (error) {
    await leases[Symbol.asyncDispose]();
    throw error;
  }
  if (!(await leases.release())) throw leases.signal.reason;
  return { ran: true };
}
