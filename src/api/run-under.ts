/** Runs a caller's body under a lease, for `locked`, `once` and `lead`. */
import { warn } from '../base/errors/warnings.js';
import type { HeldLease, Lease } from '../lease/lease.js';

/** What to do after a body has succeeded. */
export interface AfterSuccess<T> {
  /** How many milliseconds longer the lock stays taken. Default: 0. */
  readonly after?: (value: T) => number;
  /** Whether the value is valid even if the lease was lost. Default: no. */
  readonly stands?: (value: T) => boolean;
}

/** Runs the body, and then releases the lease. */
export async function runUnder<T>(
  lease: HeldLease,
  body: (lease: Lease) => T | Promise<T>,
  { after = () => 0, stands = () => false }: AfterSuccess<T> = {},
): Promise<T> {
  // A body may start a consumer, and then wait for `new Promise(() => {})`. Nothing refers to that promise, so the
  // garbage collector removes the body and this call. The consumer goes on, so do not warn of a forgotten lease.
  lease.keep();
  let value: T;
  try {
    value = await body(lease);
  } catch (error) {
    await lease[Symbol.asyncDispose]();
    throw error;
  }
  // The body has ended in time. So its value is returned, even if the store cannot be reached for the release.
  const life = Math.max(0, Math.ceil(after(value)));
  const ours = await lease.release({ after: life }).catch((error: Error) => {
    warn(error.message, 'DLOCK_RELEASE_IN_DOUBT', error);
    return true;
  });
  if (!ours && !stands(value)) throw lease.signal.reason;
  return value;
}
