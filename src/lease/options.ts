/**
 * The options of all functions that take a lock, with their defaults and limits. They are checked before any request.
 */

import {
  type Callee,
  checkLimit,
  checkOptions,
  checkTime,
  millisecondsOf,
  readTime,
  requirements,
} from '../base/arguments/arguments.js';
import { defaults } from '../base/arguments/defaults.js';
import { type Duration, isForever, type WithDurations } from '../base/arguments/duration.js';
import { lockNamed } from '../base/arguments/names.js';
import { longestTimer } from '../base/time/clock.js';
import type { LockStore } from '../store.js';
import { checkLock } from './arguments.js';

/** Options of a lease. */
export interface LeaseOptions {
  /**
   * Time to live, in milliseconds: how long the lock stays taken if this process dies. A whole number, at least 1 and
   * at most what the store can represent. Default: the store's ttl, or else 30 000.
   */
  ttl?: number | undefined;
  /** Renew the lease after each third of its ttl, until it is released. Default: true. */
  renew?: boolean | undefined;
  /**
   * How long the lock stays taken at least, in milliseconds, even if it is released earlier. For jobs that all servers
   * start by their own clocks: give more than these clocks differ. Without renewal, at most the ttl. Default: 0.
   *
   * It also applies after a body that failed; otherwise one server after another would start a job that fails at once.
   * The exception is `once`: a period whose body failed is not done, and another server may run it at once.
   */
  minHold?: number | undefined;
  /**
   * How long the lease may be held at most, in milliseconds, however often it is renewed: work that hangs cannot keep
   * the lock forever. When that time is over, `signal` aborts and the lock becomes free, even if the work goes on. A
   * longer ttl is cut to this. Must be at least `minHold`. Default: `Infinity`.
   */
  maxHold?: number | undefined;
  /**
   * Cancels the attempt or the wait, which then rejects with `signal.reason`, and leaves no lock taken. It has no
   * effect on a lease that has been granted.
   */
  signal?: AbortSignal | undefined;
  /**
   * How many leases may hold the lock at the same time, including this one. A limit above 1 makes the lock a semaphore.
   * `Infinity`: any number, such as readers that only exclude a writer. A whole number, at least 1. While callers use
   * different limits, the largest applies. Default: 1, which excludes everybody else.
   */
  limit?: number | undefined;
}

/** Options of a lease that a caller may wait for. */
export interface AcquireOptions extends LeaseOptions {
  /**
   * How long to wait while somebody else holds the lock, in milliseconds. 0: try once.
   * Default: `Infinity` for `acquire`, 0 for `locked`.
   */
  wait?: number | undefined;
  /**
   * Keep trying through errors of the store, until `wait` or `signal` ends the wait. If the store still fails when `wait`
   * runs out, the call rejects with its `StoreError`. For `locked` and `once`, pass `wait`, too. Default: false.
   */
  waitForStore?: boolean | undefined;
}

/** Options of `once`. */
export interface OnceOptions extends Omit<AcquireOptions, 'limit'> {
  /**
   * How long a period is remembered as done, in milliseconds. It must be longer than any server can be late. In a
   * quorum with a member that cannot tell how long a lock still lives (Memcached), this time begins anew whenever a
   * server comes late.
   *
   * Required if the period has no year. Default: 26 hours, or a little longer than the week, month, quarter or year that
   * the period names. The default begins anew with each call that finds the period done.
   */
  retain?: number | undefined;
}

/** Options of `lead`, which waits without limit, and whose leader excludes everybody else. */
export interface LeadOptions
  extends Omit<AcquireOptions, 'wait' | 'waitForStore' | 'limit' | 'signal'> {
  /**
   * Ends `lead`, which then rejects with `signal.reason`. A wait ends at once. If the body is running, the signal of
   * its lease aborts, and `lead` ends when the body has ended.
   */
  signal?: AbortSignal | undefined;
}

/** Options with defaults applied. */
export interface ResolvedOptions {
  readonly ttl: number;
  readonly renew: boolean;
  readonly minHold: number;
  readonly maxHold: number;
  readonly timeout: number;
  readonly signal: AbortSignal | undefined;
  readonly limit: number;
  readonly wait: number;
  readonly waitForStore?: boolean;
  /** Whether a call of `once` that finds its period done renews the marker. */
  readonly renewsMarker?: boolean;
  /** Aborts the signal of the lease, too, although the lease is still held: its holder is asked to release it. */
  readonly recall?: AbortSignal | undefined;
}

/** The options that each function accepts. */
export const adoptOptions = ['ttl', 'renew', 'minHold', 'maxHold', 'signal'] as const;
export const leaseOptions = [...adoptOptions, 'limit'] as const;
export const acquireOptions = [...leaseOptions, 'wait', 'waitForStore'] as const;
export const onceOptions = [...adoptOptions, 'wait', 'waitForStore', 'retain'] as const;
export const leadOptions = adoptOptions;

/**
 * Checks the arguments of a function that takes a lock, and applies the defaults.
 *
 * @param known the options that this function accepts.
 * @throws TypeError or RangeError that shows what was received.
 */
export function resolveOptions(
  store: LockStore,
  name: string,
  options: WithDurations<AcquireOptions> = {},
  known: readonly string[] = acquireOptions,
  defaultWait = 0,
): ResolvedOptions {
  checkLock(store, name);
  return resolveOptionsOf(() => lockNamed(name), store, options, known, defaultWait);
}

/**
 * Checks the options, and applies the defaults. The caller must have checked the store.
 *
 * @param lock names the lock, or the job, in messages.
 */
export function resolveOptionsOf(
  lock: Callee,
  store: LockStore,
  options: WithDurations<AcquireOptions>,
  known: readonly string[],
  defaultWait: number,
): ResolvedOptions {
  const must = requirements(lock);
  checkOptions(lock, options, known);
  const { renew = true, minHold: shortest = 0, maxHold: longest = Infinity } = options;
  const { signal, limit = 1, wait: givenWait = defaultWait, waitForStore = false } = options;
  const { maxTtl } = store;
  const ttl = readTime(lock, 'ttl', options.ttl ?? store.ttl ?? defaults.ttl, 1, maxTtl);
  const timeout = checkTime(lock, 'timeout', store.timeout ?? defaults.timeout, 1, longestTimer);
  const minHold = readTime(lock, 'minHold', shortest, 0, maxTtl);
  const maxHold = isForever(longest) ? Infinity : readTime(lock, 'maxHold', longest, 1);
  must(TypeError, typeof renew === 'boolean', 'renew', 'be a boolean', renew);
  if (minHold > 0) {
    const least = `be at least the minHold of ${minHold} ms`;
    must(RangeError, maxHold >= minHold, 'maxHold', least, maxHold);
    const lasts = `not exceed the ttl of ${ttl} ms unless the lease is renewed`;
    must(RangeError, renew || minHold <= ttl, 'minHold', lasts, minHold);
  }
  const isSignal = signal === undefined || signal instanceof AbortSignal;
  must(TypeError, isSignal, 'signal', 'be an AbortSignal', signal);
  checkSharing(lock, store, 'limit', limit);
  const wait = readWait(lock, givenWait);
  must(TypeError, typeof waitForStore === 'boolean', 'waitForStore', 'be a boolean', waitForStore);
  // `locked` and `once` do not wait by default, so the option alone would do nothing.
  const hasWait = !waitForStore || wait > 0 || options.wait !== undefined;
  must(TypeError, hasWait, 'wait', 'be given with waitForStore, such as "30s"', options.wait);
  const life = Math.min(ttl, maxHold);
  return { ttl: life, renew, minHold, maxHold, timeout, signal, limit, wait, waitForStore };
}

/** Checks a limit of holders, and that the store can keep it. */
export function checkSharing(lock: Callee, store: LockStore, option: string, limit: number): void {
  if (checkLimit(lock, option, limit) === 1) return;
  const must = requirements(lock);
  const alone = 'be 1, since the store cannot share locks';
  must(TypeError, typeof store.acquireShared === 'function', option, alone, limit);
  const isKept = limit === Infinity || store.limits !== 'unlimited';
  must(TypeError, isKept, option, 'be 1 or Infinity, since the store cannot count', limit);
}

/** Checks the option `wait`, and returns it in milliseconds, or as Infinity. */
export function readWait(callee: Callee, time: Duration): number {
  if (isForever(time)) return Infinity;
  const must = requirements(callee);
  const wait = millisecondsOf(callee, 'wait', time);
  must(RangeError, wait >= 0, 'wait', 'be at least 0', wait);
  return wait;
}
