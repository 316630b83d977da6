import { internalsOf } from '../base/internals.js';
import type { LockStore, StoreInternals } from '../store.js';
import { Admission } from './admission.js';
import { Background } from './background.js';
import { Groups } from './groups.js';
import { LocalLocks } from './local-locks.js';
import { ReleaseLines } from './release-line.js';
import { RetryThrottle } from './retry-throttle.js';
import { SharedTries } from './shared-tries.js';
import { Suspects } from './suspects.js';

/** A lock of a store. */
export interface Lock {
  readonly session: Session;
  readonly name: string;
}

const sessions = new WeakMap<LockStore, Session>();

/**
 * All that the core knows about one store. A wrapper around a store is another object, so its callers share no queue
 * or limit with those of the inner store.
 */
export class Session {
  readonly store: LockStore;
  /** The leases of this process, and its callers that wait for a lock. */
  readonly locks: LocalLocks;
  /** The failed claims of this process that may still hold a lock. */
  readonly suspects = new Suspects();
  /** The work that may still take or release a lock, although no caller waits for it. */
  readonly background = new Background();

  // The other members keep the process from sending more requests than the store and its client can take.
  readonly admission: Admission;
  readonly tries = new SharedTries();
  readonly groups: Groups;
  readonly releaseLines = new ReleaseLines();
  readonly retries = new RetryThrottle();

  // These times are by the monotonic clock.
  /** Until when the store may be logging in after a rest (`waiting/waiter.ts`). */
  loginEnd = -Infinity;
  /** Until when the planned polls have used up the store's time (`waiting/pacing/foreign-polls.ts`). */
  pollsBookedUntil = -Infinity;
  /** When a call may next warn that it keeps waiting for the store (`api/outages.ts`). */
  nextWarningAt = -Infinity;

  static of(store: LockStore): Session {
    return sessions.get(store) ?? new Session(store);
  }

  private constructor(store: LockStore) {
    this.store = store;
    this.locks = new LocalLocks(store);
    this.admission = new Admission(store);
    this.groups = new Groups(store, this.admission);
    sessions.set(store, this);
  }

  get internals(): StoreInternals {
    return internalsOf(this.store);
  }
}

export function lockOf(store: LockStore, name: string): Lock {
  return { session: Session.of(store), name };
}
