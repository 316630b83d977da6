/**
 * Limits how often the calls with `waitForStore` try a store that is down. Each failed attempt costs errors, events and
 * background releases, so a thousand calls would otherwise keep the processor busy.
 *
 * The limit spares a call's first and last tries, and applies only while no shard answers. So hundreds of calls for a
 * shard that stays down can still delay a call for a recovered shard by half a minute, or use most of a CPU core.
 */
import { clock } from '../base/time/clock.js';
import type { LockStore } from '../store.js';

/** The least time between two retries on one store, in milliseconds. It is shorter than the pauses of a single call. */
const retryInterval = 50;

/** Applies to the calls that have failed since their store last answered an attempt. */
class Throttle {
  readonly #end = new AbortController();
  /** Aborts when all these calls may try again. */
  readonly lifted: AbortSignal = this.#end.signal;
  #retriedAt = -Infinity;

  /** Returns false if another call has just retried. */
  claimRetry(): boolean {
    // The clock goes back when a test stops following fake timers.
    const isTooSoon = Math.abs(clock.monotonic() - this.#retriedAt) < retryInterval;
    if (isTooSoon && !this.lifted.aborted) return false;
    this.#retriedAt = clock.monotonic();
    return true;
  }

  lift(): void {
    this.#end.abort();
  }
}

const throttles = new WeakMap<LockStore, Throttle>();

/** The throttle for a call that has just failed. */
export function throttleOf(store: LockStore): Throttle {
  const throttle = throttles.get(store) ?? new Throttle();
  throttles.set(store, throttle);
  return throttle;
}

/**
 * Lets all calls that have failed so far try again, since the store has answered an attempt or has been closed. An
 * answer to a release does not count: a full or read-only Redis still gives that.
 */
export function allowRetries(store: LockStore): void {
  throttles.get(store)?.lift();
  throttles.delete(store);
}
