/** The locks that this process holds or waits for. */

import { outsideCallers } from '../base/context.js';
import { internalsOf } from '../base/internals.js';
import { clock, type Moment } from '../base/time/clock.js';
import type { LockStore } from '../store.js';

/** A lease of this process, as far as the queue for its lock needs it. */
export interface LocalLease {
  /** Whether the lease excludes everybody else, since its `limit` is 1. */
  readonly isExclusive: boolean;
  /** When the lease expires, unless it is renewed. */
  readonly deadline: Moment;
  /** Finds out soon, by a renewal, whether the store still has the lock. */
  recheck(): void;
}

/**
 * `LocalQueue` of `waiting/`, as far as the leases and claims on that lock need it.
 */
export interface LockQueue {
  /**
   * Called right before the release of an exclusive lease: decides whether the lock goes to the next caller in this
   * process, and returns the token with which that caller will ask. The store reserves the lock for that token.
   */
  chooseHeir(): string | undefined;
  /**
   * A lease has ended, and has been removed from the leases of this process.
   *
   * @param release the request that releases it, which has just been sent. Undefined if none was sent, as after a loss.
   * @param after for how many milliseconds the store still keeps the lock taken.
   */
  leaseEnded(lease: LocalLease, release?: Promise<boolean>, after?: number): void;
  /** The release of a grant that no caller has taken has just been sent. */
  grantAbandoned(release: Promise<boolean>): void;
  /** Whether the first caller waits for leases of this process. It then has no place in the store's queue. */
  readonly isBlockedByLeases: boolean;
}

/** This process's leases on one lock, and its queue of callers. Exists only while there is a lease or a queue. */
export class LocalLock {
  /** The leases that this process holds: at most one, unless the lock is shared. */
  readonly leases: LocalLease[] = [];
  queue: LockQueue | undefined;
  readonly #forget: (cause?: 'lost') => void;

  constructor(forget: (cause?: 'lost') => void) {
    this.#forget = forget;
  }

  /** Removes the lease, and tells the waiting callers. Does nothing if the lease was removed before. */
  end(lease: LocalLease, release?: Promise<boolean>, after?: number): void {
    const index = this.leases.indexOf(lease);
    if (index < 0) return;
    this.leases.splice(index, 1);
    this.queue?.leaseEnded(lease, release, after);
    if (!this.queue && this.leases.length === 0) this.#forget(release ? undefined : 'lost');
  }

  closeQueue(): void {
    this.queue = undefined;
    if (this.leases.length === 0) this.#forget();
  }
}

/**
 * The listener for breaks stays for up to this many milliseconds after the last lock, since subscribing for each lock is
 * slow. It then unsubscribes, or the client would keep an unused store alive. If there are new locks by then, it
 * subscribes again, since the application may have removed the client's listeners.
 */
const listenerLife = 20;

/** Tells the store how many locks this process holds or waits for. After a broken connection, it rechecks their leases. */
export class LocalLocks {
  readonly #store: LockStore;
  /**
   * This is an object, not a Map: a long-lived Map that changes with each lease is slow, since it allocates a new table
   * now and then, and V8 keeps the old ones alive, with everything that they refer to.
   */
  readonly #byName: Record<string, LocalLock> = Object.create(null);
  #count = 0;
  #stopListening: (() => void) | undefined;
  #timer: unknown;

  constructor(store: LockStore) {
    this.#store = store;
  }

  find(name: string): LocalLock | undefined {
    return this.#byName[name];
  }

  /** Creates the lock if it is missing. The caller must then give it a lease or a queue. */
  at(name: string): LocalLock {
    return this.#byName[name] ?? this.#add(name);
  }

  #add(name: string): LocalLock {
    const { hints } = internalsOf(this.#store);
    const lock = new LocalLock((cause) => {
      if (this.#byName[name] !== lock) return;
      delete this.#byName[name];
      hints?.countLocks(-1, cause);
      if (--this.#count > 0 || !this.#stopListening) return;
      this.#timer ??= outsideCallers(() =>
        clock.setTimer(this.#renewListener, listenerLife, 'idle'),
      );
    });
    this.#byName[name] = lock;
    this.#count += 1;
    hints?.countLocks(1);
    this.#stopListening ??= hints?.onBreak?.(this.#recheckAll);
    return lock;
  }

  readonly #recheckAll = (): void => {
    for (const { leases } of Object.values(this.#byName))
      for (const lease of leases) lease.recheck();
  };

  readonly #renewListener = (): void => {
    this.#timer = undefined;
    this.#stopListening?.();
    const { hints } = internalsOf(this.#store);
    this.#stopListening = this.#count > 0 ? hints?.onBreak?.(this.#recheckAll) : undefined;
  };
}
