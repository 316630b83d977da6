import { internalsOf } from '../base/internals.js';
import { clock } from '../base/time/clock.js';
import type { LockStore, StoreInternals } from '../store.js';
import { Background } from './background.js';
import { Admission } from './load/admission.js';
import { GroupLimits } from './load/group-limits.js';
import { PollBudget } from './load/poll-budget.js';
import { ReleaseLine } from './load/release-line.js';
import { RetryThrottle } from './load/retry-throttle.js';
import { SharedTries } from './load/shared-tries.js';
import { LocalLocks } from './local-locks.js';
import { Suspects } from './suspects.js';

/** Names a lock: its store, and its name there. */
export interface Lock {
  readonly session: Session;
  readonly name: string;
}

/**
 * A resting store needs up to this many milliseconds to log in. That includes the time after which an opened store falls
 * back to its old client, or tries a second login.
 */
const loginTime = 3_000;

const sessions = new WeakMap<LockStore, Session>();

/**
 * All that the core knows about one store. It is not a connection: it lasts as long as the store object. A wrapper around
 * a store is another object, so its callers share no queue or limit with those of the inner store.
 */
export class Session {
  readonly store: LockStore;
  /** The leases of this process, and its callers that wait for a lock. */
  readonly locks: LocalLocks;
  /** The claims of this process that may still hold a lock after a failure. */
  readonly suspects = new Suspects();
  /** The work that may still take or release a lock, although no caller waits for it. */
  readonly background = new Background();

  // These members only spare the store and its client. Mutual exclusion depends on none of them.
  readonly admission: Admission;
  readonly sharedTries = new SharedTries();
  readonly groupLimits: GroupLimits;
  readonly releaseLines = {
    failed: new ReleaseLine('failed'),
    healthy: new ReleaseLine('healthy'),
  };
  readonly retryThrottle = new RetryThrottle();
  readonly pollBudget = new PollBudget();

  #loginEnd = -Infinity;

  static of(store: LockStore): Session {
    return sessions.get(store) ?? new Session(store);
  }

  private constructor(store: LockStore) {
    this.store = store;
    this.locks = new LocalLocks(store);
    this.admission = new Admission(store);
    this.groupLimits = new GroupLimits(store, this.admission);
    sessions.set(store, this);
  }

  /** Makes `settled` wait for work that no caller awaits, and also the `close` of this store or of its members. */
  finishBeforeClose(work: Promise<unknown>): void {
    this.background.add(work.finally(this.internals.delayClose?.()));
  }

  get internals(): StoreInternals {
    return internalsOf(this.store);
  }

  /**
   * Call it when a wait begins. Returns until when the store may be logging in, by the monotonic clock. A login also
   * delays the waits that follow, such as the wait for the next lock of `acquireAll`.
   */
  expectLogin(): number {
    if (this.internals.hints?.isResting?.()) this.#loginEnd = clock.monotonic() + loginTime;
    return this.#loginEnd;
  }
}

export function lockOf(store: LockStore, name: string): Lock {
  return { session: Session.of(store), name };
}
