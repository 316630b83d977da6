/** The requests that wait for a connection of a pool, in the order in which they came. */
import { onAbort } from '../../../base/abort.js';
import { clock, type TimerKind } from '../../../base/time/clock.js';
import { TimeLimit } from '../../../base/time/time-limit.js';

interface Wait {
  /** For how many milliseconds the request may wait for a connection. */
  readonly timeout: number;
  readonly signal: AbortSignal | undefined;
  readonly timers: TimerKind;
  /** Returns the error for a wait that has timed out. */
  explain(): Error;
}

interface Waiter<Member> {
  resolve(member: Member): void;
  reject(error: unknown): void;
  /** Stops the request's timer and its abort listener. */
  end(): void;
}

/** A load has ended once no request has had to wait for this many milliseconds. */
const lull = 50;

export class Waiters<Member> {
  /** How many more requests have succeeded than failed under the present load. The pool counts them. */
  answers = 0;
  /** When the line was last empty, by the monotonic clock. */
  since = NaN;
  readonly #line: Waiter<Member>[] = [];
  /** When a request last left the line, by the monotonic clock. */
  #leftAt = -Infinity;

  get length(): number {
    return this.#line.length;
  }

  join({ timeout, signal, timers, explain }: Wait): Promise<Member> {
    if (this.#line.length === 0) {
      this.since = clock.monotonic();
      if (this.since > this.#leftAt + lull) this.answers = 0;
    }
    return new Promise((resolve, reject) => {
      const giveUp = (error: unknown) => {
        end();
        this.#line.splice(this.#line.indexOf(waiter), 1);
        reject(error);
      };
      const limit = new TimeLimit(timeout, () => giveUp(explain()), timers);
      const stopListening = signal && onAbort(signal, () => giveUp(signal.reason));
      const end = () => {
        this.#leftAt = clock.monotonic();
        limit.end();
        stopListening?.();
      };
      const waiter = { resolve, reject, end };
      this.#line.push(waiter);
    });
  }

  /** Gives the connection to the first in line. */
  serve(member: Member): void {
    const first = this.#line.shift();
    first?.end();
    first?.resolve(member);
  }

  rejectAll(error: unknown): void {
    for (const { end, reject } of this.#line.splice(0)) {
      end();
      reject(error);
    }
  }
}
