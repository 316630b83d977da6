/**
 * Limits how often the calls with `waitForStore` try a store that is down. Each failed attempt costs errors, events and
 * background releases, so a thousand calls would otherwise keep the processor busy.
 *
 * The limit spares a call's first and last tries, and applies only while no shard answers. So hundreds of calls for a
 * shard that stays down can still delay a call for a recovered shard by half a minute, or use most of a CPU core.
 */
import { clock } from '../../base/time/clock.js';

/** The least time between two retries on one store, in milliseconds. It is shorter than the pauses of a single call. */
const retryInterval = 50;
/** The least time between two warnings about one store, in milliseconds. */
const warningInterval = 60_000;

export class RetryThrottle {
  /** Exists while calls have failed since the store last answered an attempt. */
  #lifting: AbortController | undefined;
  #retriedAt = -Infinity;
  #nextWarningAt = -Infinity;

  /** For a call that has just failed. The signal aborts when the throttle no longer applies to that call. */
  enter(): AbortSignal {
    this.#lifting ??= new AbortController();
    return this.#lifting.signal;
  }

  /** Returns false if another call has just retried. */
  mayRetry(): boolean {
    // The clock goes back when a test stops following fake timers.
    if (Math.abs(clock.monotonic() - this.#retriedAt) < retryInterval) return false;
    this.#retriedAt = clock.monotonic();
    return true;
  }

  /** Returns false if another call has lately warned that it keeps waiting. */
  mayWarn(): boolean {
    if (clock.monotonic() < this.#nextWarningAt) return false;
    this.#nextWarningAt = clock.monotonic() + warningInterval;
    return true;
  }

  /**
   * Lets all calls that have failed so far try again, since the store has answered an attempt or has been closed. An
   * answer to a release does not count: a full or read-only Redis still gives that.
   */
  lift(): void {
    this.#lifting?.abort();
    this.#lifting = undefined;
    this.#retriedAt = -Infinity;
  }
}
