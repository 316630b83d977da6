/** The defaults that the core, the stores and the command share. Times are in milliseconds. */
export const defaults = {
  prefix: 'dlock:',
  ttl: 30_000,
  timeout: 5_000,
  retain: 24 * 3_600_000,
};

/** The table of the locks, or their collection on MongoDB. */
export const defaultTable = 'dlock_locks';
