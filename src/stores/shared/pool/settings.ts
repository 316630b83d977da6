/** How a pool grows and shrinks, for each kind of server. Times are in milliseconds. */

export interface PoolSettings extends PoolSizes {
  /** That of the store. */
  readonly timeout: number;
  /** For connecting, logging in and the first ping together. */
  readonly connectTimeout: number;
}

interface PoolSizes {
  /** How many connections waiting requests get, even if the server answers none of them. */
  readonly usual: number;
  /** How long a request waits for a busy connection, before it gets another one of the usual number. */
  readonly patience: number;
  /** After how many answers, while requests keep waiting, the pool grows beyond its usual size. */
  readonly lastingLoad: number;
  readonly most: number;
  /** After how long an idle connection is closed, unless the pool has only `kept` of them. */
  readonly idleTime: number;
  readonly kept: number;
}

/**
 * An SQL server has few connections, which the application needs too. Two serve a few jobs: one for renewals, and one
 * for everything else. Five jobs that are due together send up to 60 statements.
 */
export function sqlSizes(most: number): PoolSizes {
  return { usual: 2, patience: 50, lastingLoad: 100, most, idleTime: 5_000, kept: 2 };
}

/** Other servers take thousands of connections. The store's `maxAttemptsInFlight` is limit enough. */
export const generousSizes: PoolSizes = {
  usual: 2,
  patience: 0,
  lastingLoad: 1,
  most: Infinity,
  idleTime: 60_000,
  kept: 2,
};
