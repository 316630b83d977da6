/** How a pool grows and shrinks, for each kind of server. Times are in milliseconds. */

export interface PoolSettings extends PoolSizes {
  /** That of the store. */
  readonly timeout: number;
  /** For connecting, logging in and the first ping together. */
  readonly connectTimeout: number;
  /** If a client owns the real connections: how many of them are idle. The pool keeps no more idle ones than that. */
  readonly available?: () => number;
}

interface PoolSizes {
  /** How many connections waiting requests get, one after the other, even if the server answers only pings. */
  readonly baseSize: number;
  /** For how long requests keep waiting for busy connections, before they get another one of the usual number. */
  readonly growthDelay: number;
  /** After how many answers, while requests keep waiting, the pool grows beyond its usual size. */
  readonly lastingLoad: number;
  /** How many connections it then opens at once, for each that works. */
  readonly growth: number;
  readonly maxSize: number;
  /** After how long an idle connection is closed. Beyond the usual number, it is half as long. */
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
 * Other servers take thousands of connections, so each request may have one, up to `maxSize`, if the server answers pings.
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
