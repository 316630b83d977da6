/** What replaces the options of the libraries in docs/migrating.md. */

/** Each remedy names the function that it is about, since any function may have been given the option. */
const table: readonly [library: string, options: string, remedy: string][] = [
  ['redlock', 'retryCount', 'pass "wait" and "waitForStore" to acquire, or "attempts" to schedule'],
  ['redlock', 'retryDelay', 'pass "wait" and "waitForStore" to acquire'],
  ['redlock', 'automaticExtensionThreshold', 'leave it out, since Dlock renews each lease'],
  ['redlock', 'driftFactor', 'leave it out, since Dlock always allows for a drift of 1 %'],
  ['redis-semaphore', 'acquireTimeout', 'pass "wait" to acquire'],
  ['redis-semaphore', 'acquireAttemptsLimit', 'pass "wait" to acquire, or "attempts" to schedule'],
  ['redis-semaphore', 'lockTimeout', 'pass "ttl" to acquire'],
  ['redis-semaphore', 'refreshInterval', 'leave it out, since Dlock renews each lease'],
  ['redis-semaphore', 'retryInterval', 'leave it out, or pass "retryDelay" to schedule'],
  ['redis-semaphore', 'onLockLost', 'use lease.signal, which aborts when the lease is lost'],
  ['redis-semaphore', 'identifier acquiredExternally', 'call adopt to take over a lease'],
  ['proper-lockfile', 'retries', 'pass "wait" to acquire, or "attempts" to schedule'],
  ['proper-lockfile', 'stale', 'pass "ttl" to acquire'],
  ['proper-lockfile', 'update', 'leave it out, since Dlock renews each lease'],
  ['proper-lockfile', 'onCompromised', 'use lease.signal, which aborts when the lease is lost'],
  ['proper-lockfile', 'realpath', 'name the lock by the real path of the file'],
  ['PostgreSQL', 'lock_timeout', 'pass "wait" to acquire'],
  ['node-cron', 'name', 'pass it as the second argument of schedule'],
  ['node-cron', 'timezone', 'pass "timeZone" to schedule'],
  ['node-cron', 'noOverlap distributed', 'leave it out, since schedule always works that way'],
  ['node-cron', 'maxExecutions', 'count the runs yourself, and call job.stop()'],
  ['node-cron', 'maxRandomDelay', "wait at the beginning of the job's body"],
  ['@Cron', 'utcOffset', 'pass "timeZone" to schedule'],
  ['@Cron', 'waitForCompletion', 'leave it out, since schedule always works that way'],
  ['@Cron', 'initialDelay', 'call schedule later'],
  ['navigator.locks', 'ifAvailable', 'leave it out, since locked does not wait by default'],
  ['navigator.locks', 'mode', 'pass "limit" as Infinity to locked, for a shared lock'],
  [
    'navigator.locks',
    'steal',
    'leave it out, since only dlock --break takes a lock from its holder',
  ],
  ['flock', '-c', 'write -- sh -c before the script'],
  ['flock', '-s', 'write --shared'],
  ['flock', '-w', 'write --wait with a unit, as in --wait 10s'],
];

/** A sentence to append to the refusal of an option. Empty if none of these libraries has the option. */
export function hintFor(option: string): string {
  const [library, , remedy] =
    table.find(([, options]) => options.split(' ').includes(option)) ?? [];
  return remedy ? `. If you mean the option of ${library}, ${remedy}` : '';
}
