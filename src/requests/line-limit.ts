/**
 * Limits how many attempts wait for admission. In a lasting overload they would otherwise fill the memory, and then fail
 * by the thousand in one turn of the event loop, which delays renewals.
 *
 * A single rush of any size is still served: the limit is set only once an attempt has waited for long, and leaves room
 * for all that are in line by then. If the line overflows nevertheless, it is kept short until it has been empty.
 */

/** A wait is long if it takes this share of the caller's `timeout`. */
const longWait = 0.02;
const longLine = 5_000;
/** Enough to keep the store busy. */
const shortLine = 1_000;

export class LineLimit {
  #limit: number | undefined;

  /** An attempt has left the line after this share of its `timeout`, and `length` others are still waiting. */
  left(shareWaited: number, length: number): void {
    if (length === 0) this.#limit = undefined;
    else if (shareWaited > longWait) this.#limit ??= Math.max(longLine, length + shortLine);
  }

  /** Whether a further attempt may join a line of this length. */
  admits(length: number): boolean {
    if (length < (this.#limit ?? Infinity)) return true;
    this.#limit = shortLine;
    return false;
  }
}
