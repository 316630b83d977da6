/** The locks that this process holds or waits for. */

import { internalsOf } from '../base/internals.js';
import type { Moment } from '../base/time/clock.js';
import type { ConnectionHints, LockStore } from '../store.js';
import { BreakListener, type Doubted } from './break-listener.js';

/** A lease of this process, as far as the queue for its lock needs it. */
export interface LocalLease {
  /** Whether the lease excludes everybody else, since its `limit` is 1. */
  readonly isExclusive: boolean;
  /** When the lease expires, unless it is renewed. */
  readonly deadline: Moment;
  /** Finds out soon, by a renewal, whether the store still has the lock. */
  doubt(): void;
}

/**
 * The queue of callers in this process for a lock, as far as the leases on that lock need it. `LeaseState` calls it.
 */
export interface Successors {
  /**
   * Called right before the release of an exclusive lease: decides whether the lock goes to the next caller in this
   * process, and returns the token with which that caller will ask. The store reserves the lock for that token.
   */
  chooseHeir(): string | undefined;
  /**
   * A lease has ended, and has been removed from the leases of this process.
   *
   * @param release the request that releases it, which has just been sent. Undefined if the lease was lost.
   * @param after for how many milliseconds the store still keeps the lock taken.
   */
  leaseEnded(lease: LocalLease, release?: Promise<boolean>, after?: number): void;
  /** Whether the first caller waits for leases of this process. It then has no place in the store's queue. */
  readonly isBlockedByLeases: boolean;
}

/**
 * The locks of one store, by name. This is an object, not a Map: a long-lived Map that changes with each lease is slow,
 * since it allocates a new table now and then, and V8 keeps the old ones alive, with everything that they refer to.
 */
type Locks = Record<string, LocalLock>;

const all = new WeakMap<LockStore, Locks>();

/** This process's leases on one lock, and its queue of callers. Exists only while there is a lease or a queue. */
export class LocalLock implements Doubted {
  previous: Doubted | undefined;
  next: Doubted | undefined;
  readonly #locks: Locks;
  readonly #name: string;
  readonly #hints: ConnectionHints | undefined;
  readonly #breaks: BreakListener | undefined;
  /** The leases that this process holds: at most one, unless the lock is shared. */
  readonly leases: LocalLease[] = [];
  queue: Successors | undefined;

  static find(store: LockStore, name: string): LocalLock | undefined {
    return all.get(store)?.[name];
  }

  static at(store: LockStore, name: string): LocalLock {
    const locks = all.get(store) ?? Object.create(null);
    all.set(store, locks);
    locks[name] ??= new LocalLock(locks, name, internalsOf(store).hints);
    return locks[name];
  }

  private constructor(locks: Locks, name: string, hints: ConnectionHints | undefined) {
    this.#locks = locks;
    this.#name = name;
    this.#hints = hints;
    hints?.countLocks(1);
    this.#breaks = BreakListener.of(hints);
    this.#breaks?.add(this);
  }

  /** Removes the lease, and tells the waiting callers. Does nothing if the lease was removed before. */
  end(lease: LocalLease, release?: Promise<boolean>, after?: number): void {
    const index = this.leases.indexOf(lease);
    if (index < 0) return;
    this.leases.splice(index, 1);
    this.queue?.leaseEnded(lease, release, after);
    this.#forgetIfUnused(release ? undefined : 'lost');
  }

  close(): void {
    this.queue = undefined;
    this.#forgetIfUnused();
  }

  #forgetIfUnused(cause?: 'lost'): void {
    if (this.queue || this.leases.length > 0 || this.#locks[this.#name] !== this) return;
    delete this.#locks[this.#name];
    this.#hints?.countLocks(-1, cause);
    this.#breaks?.delete(this);
  }
}
