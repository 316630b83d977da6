/** Time limits for requests. */
import { clock, oneLoopIteration, type TimerKind } from './clock.js';

/** Calls back when the time is over, unless it is ended before. */
export class TimeLimit {
  #timer: unknown;

  /**
   * After the event loop was blocked, timers fire before sockets are read. So `late` is called one iteration of the
   * loop later, which leaves time to read an answer that has arrived meanwhile.
   *
   * @param kind whether the timer keeps the process alive.
   */
  constructor(ms: number, late: () => void, kind?: TimerKind) {
    const giveLastChance = () => {
      this.#timer = clock.setTimer(late, oneLoopIteration, kind);
    };
    this.#timer = clock.setTimer(giveLastChance, ms, kind);
  }

  end(): void {
    // With the last referenced timer of a duration, Node.js would delete its list for that duration. The next request
    // would build a new one, which makes a free lock some percent slower.
    (this.#timer as Partial<NodeJS.Timeout> | undefined)?.unref?.();
    clock.clearTimer(this.#timer);
  }
}

/**
 * Resolves or rejects as `result` does, unless that takes longer than `ms` milliseconds. It does not cancel what
 * `result` waits for.
 *
 * @param missing what has not happened in time, for the message: `no answer`, `not connected`.
 * @param kind whether the timer keeps the process alive.
 * @throws an Error that says so: `no answer within 5000 ms`.
 */
export function within<T>(
  ms: number,
  missing: string,
  result: Promise<T>,
  kind?: TimerKind,
): Promise<T> {
  return new Promise((resolve, reject) => {
    const late = () => reject(new Error(`${missing} within ${Math.round(ms)} ms`));
    const limit = new TimeLimit(ms, late, kind);
    result.finally(() => limit.end()).then(resolve, reject);
  });
}
