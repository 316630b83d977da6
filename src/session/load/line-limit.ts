/**
 * Limits how many attempts wait for admission. In a lasting overload they would otherwise fill the memory, and then fail
 * by the thousand in one turn of the event loop, which delays renewals.
 *
 * A few rushes of any size are still served. The limit applies only to a line that keeps growing while it is being
 * served. Once such a line has overflowed, it is kept short until it has been empty.
 */
import { clock } from '../../base/time/clock.js';

/** A store with a longer `timeout` gets a longer line: one attempt for each millisecond. */
const longLine = 5_000;
/** Enough to keep the store busy. */
const shortLine = 1_000;

/** A line counts as growing once it has reached a new peak this many times. */
const mostPeaks = 6;

/**
 * A large `Promise.all` also makes the line grow, if each call first awaits a cache or a database. Only the duration tells
 * that from an overload. So the line may grow for this share of the store's `timeout`.
 */
const graceShare = 1 / 3;

export class LineLimit {
  #hasOverflowed = false;
  #peak = shortLine;
  #peaks = 0;
  /** When the first peak was reached, by the monotonic clock. */
  #growingSince = NaN;

  /** An attempt has left the line, and `length` others are still waiting. */
  left(length: number): void {
    if (length === 0) [this.#hasOverflowed, this.#peak, this.#peaks] = [false, shortLine, 0];
    if (length <= this.#peak) return;
    this.#peak = length;
    if (this.#peaks++ === 0) this.#growingSince = clock.monotonic();
  }

  /** Whether a further attempt may join a line of this length. `timeout` is that of the store. */
  admits(length: number, timeout: number): boolean {
    const limit = this.#hasOverflowed ? shortLine : Math.max(longLine, timeout);
    if (this.#peaks < mostPeaks || length < limit) return true;
    if (clock.monotonic() < this.#growingSince + graceShare * timeout) return true;
    this.#hasOverflowed = true;
    return false;
  }
}
