/** Connects a request to the code that waits for its answer. */
import { isRefusedAfterWrite } from '../base/errors/set-up.js';
import { clock } from '../base/time/clock.js';
import { type Caller, NotSent } from '../session/admission.js';

export type Send<T> = (caller: Caller) => Promise<T>;

interface Handlers<T> {
  readonly send: Send<T>;
  readonly succeed: (answer: T) => void;
  readonly fail: (cause: unknown) => void;
}

/**
 * A request that hangs in the client keeps this object alive. So `end` drops the handlers, which refer to the caller's
 * error, its signal and its wait.
 */
export class Call<T> implements Caller {
  readonly start = clock.monotonic();
  readonly timeout: number;
  #handlers: Handlers<T> | undefined;

  constructor(timeout: number, handlers: Handlers<T>) {
    this.timeout = timeout;
    this.#handlers = handlers;
  }

  isWaiting(): boolean {
    return this.#handlers !== undefined;
  }

  /** @param mostSends how often the request is sent in all, if it keeps failing. */
  send(mostSends: number): void {
    this.#handlers?.send(this).then(
      (answer) => this.#handlers?.succeed(answer),
      (cause) => {
        // A repetition would wait for the row that the refused write has locked, and its timeout would hide the cause.
        const isFinal = cause instanceof NotSent || isRefusedAfterWrite(cause);
        if (mostSends > 1 && !isFinal) this.send(mostSends - 1);
        else this.#handlers?.fail(cause);
      },
    );
  }

  /** From now on, nothing is sent, and answers are ignored. */
  end(): void {
    this.#handlers = undefined;
  }
}
