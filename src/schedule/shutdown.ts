/** Ends a job in two steps: first it starts nothing new, and then it aborts the body that is running. */
import { internalsOf } from '../base/internals.js';
import { Alarm } from '../base/time/alarm.js';
import type { LockStore } from '../store.js';

export class Shutdown {
  readonly #store: LockStore;
  readonly #stopping = new AbortController();
  readonly #aborting = new AbortController();
  readonly #tasks = new Set<Promise<unknown>>();

  constructor(store: LockStore) {
    this.#store = store;
  }

  /** Aborts when the job must start nothing new. */
  get stopping(): AbortSignal {
    return this.#stopping.signal;
  }

  /** Aborts when a body that is running must end. */
  get aborting(): AbortSignal {
    return this.#aborting.signal;
  }

  /** Makes `stop` wait for a task. The task's result or error is ignored here. */
  track(task: Promise<unknown>): void {
    const forget = () => this.#tasks.delete(task);
    this.#tasks.add(task);
    task.then(forget, forget);
  }

  /**
   * Makes `stop` wait for a call of the application, and returns the promise for that caller. `track` would hide a
   * rejection that the caller ignores, and its listener would keep the caller out of an error's stack.
   */
  async trackCall<T>(call: Promise<T>): Promise<T> {
    const { promise: ended, resolve: end } = Promise.withResolvers<void>();
    this.track(ended);
    try {
      return await call;
    } finally {
      end();
    }
  }

  /** Resolves when all tasks have ended. A body that is running has `wait` milliseconds before its signal aborts. */
  async stop(wait: number, reason?: unknown): Promise<void> {
    const allowClose = internalsOf(this.#store).delayClose?.();
    this.#stopping.abort(reason);
    const abort = () => this.#aborting.abort(this.stopping.reason);
    const deadline = new Alarm(abort, 'awaited');
    if (wait > 0) deadline.setIn(wait);
    else abort();
    await this.idle();
    deadline.cancel();
    allowClose?.();
  }

  /** Resolves when all tasks have ended, including those that begin meanwhile. */
  async idle(): Promise<void> {
    while (this.#tasks.size > 0) await Promise.allSettled(this.#tasks);
  }
}
