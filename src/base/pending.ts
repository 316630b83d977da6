/** Tracks the requests that a store may still carry out, although they have failed, timed out or been aborted. */
import { clock, idlePause } from './time/clock.js';

/**
 * Requests that may still take effect. A request in flight may be carried out at any time, since a client may queue it
 * (while it is offline, for instance). A request that has failed is expected within `timeout`, or never. "Late requests"
 * in docs/guarantees.md says what a later one can do.
 */
export class PendingRequests {
  readonly #timeout: number;
  #inFlight = 0;
  /** Callbacks for when no request is in flight. */
  #onSettled: (() => void)[] | undefined;
  #hasFailed = false;
  #end = -Infinity;

  constructor(timeout: number) {
    this.#timeout = timeout;
  }

  add(request: Promise<unknown>): this {
    this.#inFlight += 1;
    request.then(
      () => this.#settle(0),
      () => {
        this.#hasFailed = true;
        this.#settle(this.#timeout);
      },
    );
    return this;
  }

  /**
   * Whether every request was answered, so that the last answer still holds. After a failure it may not: the failed
   * request may have been carried out after the store sent that answer.
   */
  get isAnswered(): boolean {
    return this.#inFlight === 0 && !this.#hasFailed;
  }

  /** The time after which no request can take effect, by the monotonic clock. Infinity while a request is in flight. */
  get end(): number {
    return this.#inFlight > 0 ? Infinity : this.#end;
  }

  get isOver(): boolean {
    return this.isAnswered || clock.monotonic() >= this.end;
  }

  /** Resolves once no request is in flight. */
  async settled(): Promise<void> {
    if (this.#inFlight === 0) return;
    this.#onSettled ??= [];
    const waiting = this.#onSettled;
    await new Promise<void>((resolve) => waiting.push(resolve));
  }

  /** Resolves once no request can take effect any more. */
  async over(): Promise<void> {
    while (!this.isOver) {
      await this.settled();
      if (this.end < Infinity) await idlePause(this.end - clock.monotonic());
    }
  }

  #settle(ms: number): void {
    this.#inFlight -= 1;
    this.#end = Math.max(this.#end, clock.monotonic() + ms);
    if (this.#inFlight > 0 || !this.#onSettled) return;
    for (const settled of this.#onSettled.splice(0)) settled();
  }
}

/** Extensions that may still take effect: until its `end`, each may set the remaining time to live to its own ttl. */
export class PendingExtensions {
  /** The pending extensions. Undefined until the first is added, since most leases never have any. */
  #all: { readonly ttl: number; readonly request: { readonly end: number } }[] | undefined;

  get areOver(): boolean {
    return this.certainLife(Infinity) === Infinity;
  }

  add(ttl: number, request: { readonly end: number }): void {
    // The new extension replaces others with the same ttl that end no later. The end of a request in flight is not
    // known yet.
    const others = this.#all?.filter(
      (each) => each.ttl !== ttl || request.end === Infinity || each.request.end > request.end,
    );
    this.#all = [...(others ?? []), { ttl, request }];
  }

  /**
   * The life that is certain if the lease is extended to `ttl`. Say an extension to 5 seconds has timed out, and one to
   * 60 seconds succeeds. The first may still arrive afterwards, so only 5 seconds are certain.
   */
  certainLife(ttl: number): number {
    this.#all = this.#all?.filter(({ request }) => clock.monotonic() < request.end);
    return Math.min(ttl, ...(this.#all ?? []).map((extension) => extension.ttl));
  }
}
