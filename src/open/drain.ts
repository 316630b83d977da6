/**
 * The first step of `close`. A body of `once` or `schedule` that ends after its store has closed cannot be recorded, and
 * another server would repeat it. So the store announces that it is closing, and waits for the runs that are under way.
 */
export class Drain {
  readonly #closing = new AbortController();
  readonly #drained = Promise.withResolvers<void>();
  #pending = 0;

  get closing(): AbortSignal {
    return this.#closing.signal;
  }

  /** Counts a piece of work, until the returned function is called. */
  readonly delayClose = (): (() => void) => {
    this.#pending += 1;
    return () => {
      this.#pending -= 1;
      if (this.#pending === 0 && this.closing.aborted) this.#drained.resolve();
    };
  };

  /** Aborts `closing`. Returns a promise for the end of all work, or undefined if there is none. */
  begin(): Promise<void> | undefined {
    this.#closing.abort();
    return this.#pending > 0 ? this.#drained.promise : undefined;
  }
}
