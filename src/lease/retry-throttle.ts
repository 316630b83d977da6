/**
 * Limits how often the calls with `waitForStore` try a store that is down. Each failed attempt costs errors, events and
 * background releases, so a thousand calls would otherwise keep the processor busy.
 */
import { clock } from '../base/clock.js';
import type { LockStore } from '../store.js';

/** The least time between two retries on one store, in milliseconds. It is shorter than the pauses of a single call. */
const retryInterval = 50;

/** The stores that have answered no attempt since a failure, with the time of their last retry. */
const throttles = new WeakMap<LockStore, { retriedAt: number }>();

/** Notes that a call has failed. The returned function tells whether it may try again now, and counts that try. */
export function throttleRetry(store: LockStore): () => boolean {
  const throttle = throttles.get(store) ?? { retriedAt: -Infinity };
  throttles.set(store, throttle);
  return () => {
    if (throttles.get(store) !== throttle) return true;
    // The clock goes back when a test stops following fake timers.
    if (Math.abs(clock.monotonic() - throttle.retriedAt) < retryInterval) return false;
    throttle.retriedAt = clock.monotonic();
    return true;
  };
}

/**
 * Lets all calls that have failed so far try again, since the store has answered an attempt or has been closed. An
 * answer to a release does not count: a full or read-only Redis still gives that.
 */
export function allowRetries(store: LockStore): void {
  throttles.delete(store);
}
