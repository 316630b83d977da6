/**
 * The public names of Dlock.
 *
 * @module dlock-js
 */

// Each folder of the core imports only from those below it:
//
// - api/      the functions below
// - waiting/  the callers of this process that wait for a lock, and when they ask the store
// - lease/    a lock that a caller holds: its renewal, its loss and its release
// - claim/    one token, from its first request until the store has nothing left for it
// - session/  what this process knows about one store
// - base/     clocks, errors and other helpers; `pending.ts` and `release-until-free.ts` have the rules for late requests
//
// Leases and claims call back into waiting/ only through `LockQueue` in session/local-locks.ts.
export { acquire, tryAcquire } from './api/acquire.js';
export { adopt } from './api/adopt.js';
export { acquireAll, tryAcquireAll } from './api/all/index.js';
export type { Leases } from './api/all/leases.js';
export { lead } from './api/lead.js';
export { locked, type Outcome } from './api/locked.js';
export { once } from './api/once.js';
export type { Run } from './api/record-in.js';
export { type SettledOptions, settled } from './api/settled.js';
export type { Duration, WithDurations } from './base/arguments/duration.js';
export type { TemporalValue } from './base/arguments/temporal.js';
export {
  AcquireTimeoutError,
  DlockError,
  type DlockErrorOptions,
  LeaseLostError,
  type LossReason,
  type Operation,
  StoreError,
} from './base/errors/errors.js';
export { type DlockEvents, type LeaseEvent, type LockEvent, subscribe } from './base/events.js';
export { followFakeTimers } from './base/time/fake-timers.js';
export type { Lease } from './lease/lease.js';
export type { AcquireOptions, LeadOptions, LeaseOptions, OnceOptions } from './lease/options.js';
export type { LeaseTicket } from './lease/ticket.js';
export type { Attempt, LeaseOwner, LockStore, News, Query } from './store.js';
