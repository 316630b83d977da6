/** With `--wait`, dlock also waits for a store that is not up yet, is full, or does not answer for a while. */
import { onAbort } from '../base/abort.js';
import { Alarm } from '../base/time/alarm.js';
import { clock, pause } from '../base/time/clock.js';
import { growingPauses } from '../base/time/pauses.js';
import { StoreError, subscribe } from '../index.js';
import { UnusableStore } from '../open/client.js';
import { isTransient } from './transient-errors.js';
import { unlessAborted } from './unless-aborted.js';

/** The pause before the first retry, in milliseconds. Later pauses grow up to `longestPause`. */
const shortestPause = 100;
const longestPause = 5_000;
/** The least time that the store gets to answer, in milliseconds. A short `--wait` does not reduce it. */
const answerTime = 5_000;
/** How long after the end of the wait the store may still answer the last retry, in milliseconds. */
const lastAnswerTime = 1_000;

type Task<T> = (signal: AbortSignal) => Promise<T>;

export class StoreRetry {
  readonly #wait: number;
  readonly #signal: AbortSignal;
  readonly #onFailure: (error: unknown) => void;
  /** When `--wait` is over, by the monotonic clock. It counts from the first refusal, or the first failed try. */
  #end: number | undefined;

  /**
   * @param wait for how long to retry, in milliseconds.
   * @param onFailure is called before each retry.
   */
  constructor(wait: number, signal: AbortSignal, onFailure: (error: unknown) => void) {
    this.#wait = wait;
    this.#signal = signal;
    this.#onFailure = onFailure;
    subscribe('refused', () => {
      this.#end ??= clock.monotonic() + wait;
    });
  }

  /** How much of the wait is left, in milliseconds. */
  get remaining(): number {
    if (this.#end === undefined) return this.#wait;
    return Math.max(0, Math.ceil(this.#end - clock.monotonic()));
  }

  /**
   * Repeats `task` while it fails because the store is unavailable, until the wait is over.
   *
   * @param hasCommandStarted once this returns true, the task is not repeated.
   * @throws the last failure, any other failure at once, or the reason of the signal.
   */
  async run<T>(task: Task<T>, hasCommandStarted: () => boolean): Promise<T> {
    const start = clock.monotonic();
    const pauses = growingPauses(shortestPause, longestPause);
    let next = () => task(this.#signal);
    for (;;) {
      const isLast = this.remaining === 0;
      try {
        return await next();
      } catch (error) {
        this.#end ??= start + this.#wait;
        const deadline = Math.max(start + answerTime, this.#end + lastAnswerTime);
        const isOver = isLast || clock.monotonic() >= deadline;
        if (isOver || hasCommandStarted() || !isUnavailable(error)) throw error;
        this.#onFailure(error);
        next = () => this.#runWithDeadline(task, deadline, error);
      }
      await unlessAborted(this.#signal, pause(Math.min(pauses.next().value, this.remaining)));
    }
  }

  /** Runs the task, and aborts it with `failure` unless the store grants or refuses a lock before the deadline. */
  #runWithDeadline<T>(task: Task<T>, deadline: number, failure: unknown): Promise<T> {
    const controller = new AbortController();
    const alarm = new Alarm(() => controller.abort(failure));
    if (deadline < Infinity) alarm.setIn(deadline - clock.monotonic());
    const cancel = () => alarm.cancel();
    const cleanUps = [
      cancel,
      subscribe('granted', cancel),
      subscribe('refused', cancel),
      onAbort(this.#signal, () => controller.abort(this.#signal.reason)),
    ];
    return task(controller.signal).finally(() => {
      for (const cleanUp of cleanUps) cleanUp();
    });
  }
}

function isUnavailable(error: unknown): boolean {
  return (error instanceof StoreError || error instanceof UnusableStore) && isTransient(error);
}
