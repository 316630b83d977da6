/** Remembers that a server has refused a new connection, and says when a pool may try again. */
import { clock } from '../../../base/clock.js';
import { growingPauses } from '../../../base/pauses.js';

/** The pauses of a pool that has no connection, in milliseconds. */
const newPauses = () => growingPauses(50, 600);

/** The pause of a pool that can go on with the connections that it has, in milliseconds. */
const longPause = 5_000;

export class Refusals {
  #pauses = newPauses();
  /** `at` is by the monotonic clock. */
  #last: { readonly cause: unknown; readonly at: number; readonly pause: number } | undefined;

  /** The last refusal, unless the server has accepted a connection since. */
  get last(): { readonly cause: unknown; readonly at: number } | undefined {
    return this.#last;
  }

  /** The earliest time for the next connection, by the monotonic clock. */
  nextTry(hasConnection: boolean): number {
    const last = this.#last;
    return last ? last.at + (hasConnection ? longPause : last.pause) : -Infinity;
  }

  refused(cause: unknown): void {
    this.#last = { cause, at: clock.monotonic(), pause: this.#pauses.next().value };
  }

  /** @param since when the pool began to open the connection. If that was before the refusal, it may have got the last place. */
  accepted(since: number): void {
    if (!this.#last || since < this.#last.at) return;
    this.#last = undefined;
    this.#pauses = newPauses();
  }
}
