/** One client of an opened store, from its creation until it is closed. */

/** Collects the functions that close a client. A function that is added after `close` runs at once. */
export class OwnClient {
  readonly #closers: (() => unknown)[] = [];
  #closing: Promise<unknown> | undefined;

  atClose(close: () => unknown): void {
    if (this.#closing) void closeAll([close]);
    else this.#closers.push(close);
  }

  get isClosed(): boolean {
    return this.#closing !== undefined;
  }

  /** Never rejects. */
  close(): Promise<unknown> {
    this.#closing ??= closeAll(this.#closers);
    return this.#closing;
  }
}

/** Ignores failures: closing fails if a client has never connected, or has lost its connection. */
function closeAll(closers: readonly (() => unknown)[]): Promise<unknown> {
  return Promise.allSettled(closers.map(async (close) => close()));
}
