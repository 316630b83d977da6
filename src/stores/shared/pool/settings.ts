/** How a pool grows and shrinks, for each kind of server. Times are in milliseconds. */

export interface PoolSettings extends PoolSizes {
  /** The store's time limit for one answer, in milliseconds. */
  readonly timeout: number;
  /** The time limit for connecting, logging in and the first ping together, in milliseconds. */
  readonly connectTimeout: number;
  /** If a client owns the real connections: how many of them are idle. The pool keeps no more idle ones than that. */
  readonly available?: () => number;
  /**
   * Slows the growth of a pool that has a connection: when it may begin a login beside those in flight, by the monotonic
   * clock.
   */
  readonly nextLoginAt?: (inFlight: number) => number;
}

interface PoolSizes {
  /** Up to this size, the pool opens connections for waiting requests one by one, even if only pings are answered. */
  readonly baseSize: number;
  /** For how many milliseconds requests wait for busy connections, before the pool grows towards `baseSize`. */
  readonly growthDelay: number;
  /** After how many answers, while requests keep waiting, the pool grows beyond `baseSize`. */
  readonly lastingLoad: number;
  /** How many connections the pool opens at once under a lasting load, for each connection that works. */
  readonly growth: number;
  /** The limit on connections. The pool exceeds it only for a renewal, while the other connections are silent. */
  readonly maxSize: number;
  /** After how many milliseconds an idle connection is closed. Beyond `baseSize`, it takes half as long. */
  readonly idleTime: number;
}

/**
 * An SQL server has few connections, which the application needs too. Two serve a few jobs: one for renewals, and one
 * for everything else. Five jobs that are due together send up to 60 statements.
 */
export function sqlSizes(maxSize: number): PoolSizes {
  return { baseSize: 2, growthDelay: 50, lastingLoad: 100, growth: 1, maxSize, idleTime: 10_000 };
}

/**
 * MongoDB, DynamoDB and etcd take thousands of connections, so each request may have its own, up to `maxSize`, if the
 * server answers pings.
 *
 * Some requests hang although the server works: in MongoDB behind a transaction, and in etcd after an election. They
 * must not hold up renewals.
 */
export function generousSizes(maxSize: number): PoolSizes {
  return {
    baseSize: maxSize,
    growthDelay: 0,
    lastingLoad: 0,
    growth: maxSize,
    maxSize,
    idleTime: 30_000,
  };
}
