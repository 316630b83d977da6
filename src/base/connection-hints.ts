/**
 * Tells a store when this process needs a connection. While it holds or waits for a lock, a store with a pool of its
 * own keeps a connection open, and a reopened connection to Memcached keeps the process alive. In return, the store
 * tells when a connection has broken.
 */
import type { OnBreak } from './breaks.js';

export interface ConnectionHints {
  /**
   * Called with 1 when this process begins to hold or wait for a lock, and with -1 when it no longer does.
   *
   * @param cause `lost` if no release follows.
   */
  countLocks(change: 1 | -1, cause?: 'lost'): void;
  /**
   * A job will ask for this lock in a few seconds. An idle store logs in now, since a late grant would delay the job.
   */
  expectLock?(name: string): void;
  /** Whether the store has been idle for so long that its next request needs a login. */
  isResting?(): boolean;
  /** Only for a store that can forget its locks in a restart: Redis and Memcached. */
  readonly onBreak?: OnBreak | undefined;
}

export function hintsOf(store: {
  readonly dlockCounter?: ConnectionHints | undefined;
}): ConnectionHints | undefined {
  const { dlockCounter } = store;
  // A mock may have every property.
  return dlockCounter?.countLocks ? dlockCounter : undefined;
}

/** Combines several hints into one object, which passes each call on to all of them. */
export function combined(all: readonly (ConnectionHints | undefined)[]): ConnectionHints {
  const sources = all.flatMap((hints) => hints?.onBreak ?? []);
  const onBreak: OnBreak = (callback) => {
    const stops = sources.map((listen) => listen(callback));
    return () => {
      for (const stop of stops) stop();
    };
  };
  return {
    countLocks(change, cause) {
      for (const hints of all) hints?.countLocks(change, cause);
    },
    expectLock(name) {
      for (const hints of all) hints?.expectLock?.(name);
    },
    isResting: () => all.some((hints) => hints?.isResting?.()),
    onBreak: sources.length > 0 ? onBreak : undefined,
  };
}
