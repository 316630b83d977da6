/** `tryAcquire`, `acquire` and `adopt`. */

import { clock, now } from '../base/clock.js';
import type { WithDurations } from '../base/duration.js';
import { AcquireTimeoutError } from '../base/errors.js';
import { PendingExtensions } from '../base/give-back.js';
import { lockNamed } from '../base/names.js';
import { attempt, granted, inTime, publishAbandoned, tooLate } from '../lease/attempt.js';
import { HeldLease, type Lease } from '../lease/lease.js';
import { LocalLock } from '../lease/local-locks.js';
import {
  type AcquireOptions,
  acquireOptions,
  adoptOptions,
  type LeaseOptions,
  leaseOptions,
  type ResolvedOptions,
  resolveOptions,
} from '../lease/options.js';
import { ownerOf } from '../lease/owner.js';
import { type Lock, LockRequest, storeError } from '../lease/request.js';
import { deadlineOf } from '../lease/state.js';
import { type LeaseTicket, readTicket } from '../lease/ticket.js';
import type { LockStore } from '../store.js';
import { LocalQueue } from '../waiting/local-queue.js';

/**
 * Tries once to take the lock `name`.
 *
 * ```ts
 * await using lease = await tryAcquire(store, 'import');
 * if (!lease) return; // another server has it
 * await runImport(lease.signal);
 * ```
 *
 * @param name any text that is not empty and does not begin with NUL. Equal names are the same lock.
 * @returns the lease, or null if the store says that somebody else holds the lock.
 * @throws {@link StoreError} the store did not answer in time, or not at all. If it granted the lock nevertheless,
 * Dlock releases it in the background.
 * @throws TypeError or RangeError for invalid arguments, before any request.
 */
export async function tryAcquire(
  store: LockStore,
  name: string,
  options?: WithDurations<LeaseOptions>,
): Promise<Lease | null> {
  return tryNow({ store, name }, resolveOptions(store, name, options, leaseOptions));
}

/**
 * Takes the lock `name`. If somebody else holds it, waits until it is free.
 *
 * The callers in one process are served in the order in which they began to wait, and so are processes if the store
 * keeps a queue. A thousand waiting callers in one process send no more requests than one.
 *
 * @throws {@link AcquireTimeoutError} `wait` ran out while somebody else, or this process, held the lock.
 * @throws {@link StoreError} the store could not be reached, which ends the wait of all callers in this process; or
 * `wait` ran out before the store had answered.
 * @throws the reason of `signal`, if it aborts first.
 * @throws TypeError or RangeError for invalid arguments, before any request.
 */
export async function acquire(
  store: LockStore,
  name: string,
  options?: WithDurations<AcquireOptions>,
): Promise<Lease> {
  const lock = { store, name };
  const resolved = resolveOptions(store, name, options, acquireOptions, Infinity);
  const lease = await acquireOrWait(lock, resolved);
  if (lease) return lease;
  throw timedOut(lock, resolved);
}

/** The error for a lock that was still held when the wait ended. */
export function timedOut(lock: Lock, { wait }: ResolvedOptions): AcquireTimeoutError {
  const holder = LocalLock.find(lock.store, lock.name)?.leases.length
    ? 'This process itself'
    : 'Somebody else';
  const message = `${holder} holds ${lockNamed(lock.name)}: gave up after ${wait} ms`;
  return new AcquireTimeoutError(message, { lock: lock.name });
}

/**
 * Takes over a lease that another process has handed over, if the store says that it is still held.
 *
 * @param ticket what `handOver` returned. Only one process may adopt it.
 * @param options `ttl` is at most that of the ticket, since a renewal by the last holder may still arrive, and reset
 * the ttl to that. `maxHold` counts from the adoption, and that of the last holder no longer applies.
 * @returns the lease, or null if it has expired or was released.
 * @throws {@link StoreError} the store did not answer in time, or not at all. Try the ticket again, or let the lock
 * expire.
 * @throws TypeError or RangeError for an invalid ticket or invalid options, before any request.
 */
export async function adopt(
  store: LockStore,
  ticket: LeaseTicket,
  options?: WithDurations<Omit<LeaseOptions, 'limit'>>,
): Promise<Lease | null> {
  const { name, token, ttl, fence, limit = 1 } = readTicket(ticket);
  const given = { ...options, ttl: options?.ttl ?? ttl };
  const asked = resolveOptions(store, name, given, adoptOptions);
  const resolved = { ...asked, ttl: Math.min(asked.ttl, ttl), limit };
  const { timeout, signal } = resolved;
  signal?.throwIfAborted();
  const start = now();
  const request = new LockRequest({ store, name }, token, resolved);
  request.fence = fence;
  // At once, or the store would still show the last holder. But an earlier try may have failed because of it.
  const owner = extensionsOf.has(token) ? undefined : ownerOf(store, 0);
  const extensions = earlierExtensions(token);
  request.extensions = extensions;
  // Renewals by the last holder may still arrive, too.
  extensions.add(ttl, { end: clock.monotonic() + timeout });
  request.life = extensions.certainLife(resolved.ttl);
  const ours = await request.extend(resolved.ttl, timeout, signal, owner);
  if (!ours) return null;
  if (deadlineOf(start, request.life) > now()) return granted(request, start, resolved);
  throw storeError(request, 'extend', tooLate(request.life));
}

/** The extensions of each ticket that may still arrive, by its token. */
const extensionsOf = new Map<string, PendingExtensions>();
/** Each adoption adds one ticket, and looks at the next few to forget those that are over. */
let sweep: Iterator<[string, PendingExtensions], undefined> | undefined;

/** Extensions by failed attempts to adopt the ticket may still arrive, and shorten the ttl of a later attempt. */
function earlierExtensions(token: string): PendingExtensions {
  for (let step = 0; step < 4; step++) {
    sweep ??= extensionsOf.entries();
    const [each, extensions] = sweep.next().value ?? [];
    if (!each) sweep = undefined;
    else if (extensions?.areOver) extensionsOf.delete(each);
  }
  const extensions = extensionsOf.get(token) ?? new PendingExtensions();
  extensionsOf.set(token, extensions);
  return extensions;
}

/** Tries once, or waits, as `wait` says. Null: somebody else holds the lock, and still did after `wait`. */
export async function acquireOrWait(
  lock: Lock,
  options: ResolvedOptions,
): Promise<HeldLease | null> {
  const { wait, signal } = options;
  if (wait === 0) return tryNow(lock, options);
  signal?.throwIfAborted();
  const start = now();
  let lease: HeldLease | null;
  try {
    lease = await LocalQueue.at(lock).join(options);
  } catch (error) {
    publishAbandoned(lock.name, options, start, signal?.aborted ? 'abort' : 'store-error');
    throw error;
  }
  if (lease) return inTime(lease, options);
  publishAbandoned(lock.name, options, start, 'timeout');
  return null;
}

async function tryNow(lock: Lock, options: ResolvedOptions): Promise<HeldLease | null> {
  const { signal, limit } = options;
  signal?.throwIfAborted();
  // The store does not know of a caller that waits for leases of this process. If it let in others who share the lock,
  // that caller could wait forever.
  if (limit > 1 && LocalLock.find(lock.store, lock.name)?.queue?.isBlockedByLeases) return null;
  const outcome = await attempt(lock, options, { signal });
  return outcome instanceof HeldLease ? inTime(outcome, options) : null;
}
