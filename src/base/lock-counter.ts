/**
 * Tells a store how many locks this process holds or waits for. While there are any, a store with a pool of its own keeps
 * a connection open, and a reopened connection to Memcached keeps the process alive.
 *
 * This is internal, and no part of `LockStore`.
 */

export interface LockCounter {
  /** @param cause `lost` if no release follows. */
  countLocks(change: 1 | -1, cause?: 'lost'): void;
  /** A job will ask for this lock in a few seconds. An idle store logs in now, since a late grant would delay the job. */
  expectLock?(name: string): void;
  /** Whether the store has been idle for so long that its next request needs a login. */
  isResting?(): boolean;
}

/** The counter is a plain property, so that it also works through a Proxy, and from another copy of this package. */
export function counterOf(store: object): LockCounter | undefined {
  const { dlockCounter } = store as { readonly dlockCounter?: LockCounter };
  // A mock may have every property.
  return dlockCounter?.countLocks ? dlockCounter : undefined;
}

/** Passes each call on to all these counters. */
export function combined(counters: readonly (LockCounter | undefined)[]): LockCounter {
  return {
    countLocks(change, cause) {
      for (const counter of counters) counter?.countLocks(change, cause);
    },
    expectLock(name) {
      for (const counter of counters) counter?.expectLock?.(name);
    },
    isResting: () => counters.some((counter) => counter?.isResting?.()),
  };
}
