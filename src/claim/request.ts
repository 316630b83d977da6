/** Gives a request to the store its time limit, repeats it if that is wanted, and wraps its failure in a `StoreError`. */
import { onAbort } from '../base/abort.js';
import type { Operation } from '../base/errors/errors.js';
import { isRefusedAfterWrite } from '../base/errors/set-up.js';
import type { Subject } from '../base/events.js';
import { clock, type TimerKind } from '../base/time/clock.js';
import { TimeLimit } from '../base/time/time-limit.js';
import { type Caller, NotSent, withdrawn } from '../session/load/admission.js';
import type { Lock } from '../session/session.js';
import { noAnswer, reportStoreError } from './store-errors.js';

/** The lock and the token that a request is about. */
export interface Requester extends Lock, Subject {
  readonly timeout: number;
  /** Is called when a request has failed, timed out or been aborted. */
  noteFailure?(): void;
}

export interface RequestOptions {
  /** In milliseconds. Default: the `timeout` of the requester. */
  readonly timeout?: number | undefined;
  /** If it aborts first, the request rejects with its reason. */
  readonly signal?: AbortSignal | undefined;
  /** How often the request is sent in all, if it keeps failing. All of them share the time limit. Default: 1. */
  readonly mostSends?: number;
  /** Whether the time limit keeps the process alive. By default, it does. */
  readonly timer?: TimerKind;
}

type Send<T> = (caller: Caller) => Promise<T>;

export function request<T>(
  requester: Requester,
  operation: Operation,
  send: Send<T>,
  { timeout = requester.timeout, signal, mostSends = 1, timer }: RequestOptions = {},
): Promise<T> {
  return new Promise((resolve, reject) => {
    const settle = () => {
      call.end();
      timeLimit.end();
      stopListening?.();
    };
    const succeed = (answer: T) => {
      settle();
      resolve(answer);
    };
    const fail = (cause: unknown) => {
      settle();
      if (cause === withdrawn) return reject(cause);
      requester.noteFailure?.();
      reject(signal?.aborted ? signal.reason : reportStoreError(requester, operation, cause));
    };
    const call = new Call(timeout, { send, succeed, fail });
    const late = () => fail(noAnswer(requester.session.store, timeout));
    const timeLimit = new TimeLimit(timeout, late, timer);
    const stopListening = signal && onAbort(signal, () => fail(signal.reason));
    call.send(mostSends);
  });
}

interface Handlers<T> {
  readonly send: Send<T>;
  readonly succeed: (answer: T) => void;
  readonly fail: (cause: unknown) => void;
}

/**
 * A request that hangs in the client keeps this object alive. So `end` drops the handlers, which refer to the caller's
 * error, its signal and its wait.
 */
class Call<T> implements Caller {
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
    // As the receiver of an async `send`, the handlers would stay alive while the request hangs.
    const send = this.#handlers?.send;
    send?.(this).then(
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
