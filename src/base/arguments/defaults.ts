/** The defaults that the core, the stores and the command share. Times are in milliseconds. */
export const defaults = {
  prefix: 'dlock:',
  ttl: 30_000,
  timeout: 5_000,
  /** Longer than the time between two daily calls, which is 25 hours when daylight saving time ends. */
  retain: 26 * 3_600_000,
};

/** The table of the locks, or their collection on MongoDB. */
export const defaultTable = 'dlock_locks';
