/** Remembers that a server has refused a new connection, and says when a pool may try again. */
import { clock } from '../../../base/time/clock.js';
import { growingPauses } from '../../../base/time/pauses.js';

/** The pauses of a pool that has no connection, in milliseconds. */
const newPauses = () => growingPauses(50, 600);

/** The pause of a pool that can go on with the connections that it has, in milliseconds. */
const longPause = 5_000;

export class Refusals {
  #pauses = newPauses();
  /** The last refusal, its time by the monotonic clock, and the pause that follows if the pool has no connection. */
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

  /**
   * Forgets the last refusal, unless the accepted login began before it. If login A takes the server's last free
   * connection, B is refused, and then A completes, the server is still full.
   *
   * @param since when the pool began to open the accepted connection, by the monotonic clock.
   */
  accepted(since: number): void {
    if (!this.#last || since < this.#last.at) return;
    this.#last = undefined;
    this.#pauses = newPauses();
  }
}
