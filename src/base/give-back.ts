/**
 * Requests that failed, timed out or were aborted may still be carried out. So Dlock keeps track of them, and releases
 * whatever lock they may have taken.
 */
import { clock, idlePause } from './clock.js';
import { growingPauses } from './pauses.js';

/**
 * Requests that may still take effect. A request in flight may be carried out at any time, since a client may queue it
 * (while it is offline, for instance). A request that has failed is carried out within `timeout`, or never.
 */
export class PendingRequests {
  readonly #timeout: number;
  #underWay = 0;
  /** Callbacks for when none is in flight. */
  #onSettled: (() => void)[] | undefined;
  #hasFailed = false;
  #end = -Infinity;

  constructor(timeout: number) {
    this.#timeout = timeout;
  }

  add(request: Promise<unknown>): this {
    this.#underWay += 1;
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
    return this.#underWay === 0 && !this.#hasFailed;
  }

  /** From when on none can take effect, by the monotonic clock. Infinity while one is in flight. */
  get end(): number {
    return this.#underWay > 0 ? Infinity : this.#end;
  }

  get isOver(): boolean {
    return this.isAnswered || clock.monotonic() >= this.end;
  }

  /** Resolves once none is in flight. */
  async settled(): Promise<void> {
    if (this.#underWay === 0) return;
    this.#onSettled ??= [];
    const waiting = this.#onSettled;
    await new Promise<void>((resolve) => waiting.push(resolve));
  }

  /** Resolves once none can take effect any more. */
  async over(): Promise<void> {
    while (!this.isOver) {
      await this.settled();
      if (this.end < Infinity) await idlePause(this.end - clock.monotonic());
    }
  }

  #settle(ms: number): void {
    this.#underWay -= 1;
    this.#end = Math.max(this.#end, clock.monotonic() + ms);
    if (this.#underWay > 0 || !this.#onSettled) return;
    for (const settled of this.#onSettled.splice(0)) settled();
  }
}

/** Extensions that may still take effect: until its `end`, each may set the remaining time to live to its own ttl. */
export class PendingExtensions {
  /** Undefined for most leases. */
  #all: { readonly ttl: number; readonly request: { readonly end: number } }[] | undefined;

  get areOver(): boolean {
    return this.certainLife(Infinity) === Infinity;
  }

  add(ttl: number, request: { readonly end: number }): void {
    // It replaces those with the same ttl that end no later. The end of a request in flight is not known yet.
    const others = this.#all?.filter(
      (each) => each.ttl !== ttl || request.end === Infinity || each.request.end > request.end,
    );
    this.#all = [...(others ?? []), { ttl, request }];
  }

  /**
   * The time to live that is certain if the lease is now extended to `ttl`: a shorter extension may arrive after it.
   */
  certainLife(ttl: number): number {
    this.#all = this.#all?.filter(({ request }) => clock.monotonic() < request.end);
    return Math.min(ttl, ...(this.#all ?? []).map((extension) => extension.ttl));
  }
}

/** A lock that may be taken, or may still be, though no caller has the lease. */
export interface AbandonedRequest {
  readonly acquires: PendingRequests;
  /** After how many milliseconds the lock has expired by itself. */
  readonly ttl: number;
  /** The longest pause between two releases. */
  readonly longestPause: number;
  /** Rejects if there is no answer in time. `pause` is how many milliseconds pass before the next attempt. */
  readonly release: (pause: number) => Promise<unknown>;
}

/**
 * The first pause, in milliseconds. If a release overtook the acquire on another connection, the acquire has usually
 * arrived by then.
 */
const shortestPause = 50;

/**
 * Releases the lock until it is certainly free. It repeats the release with growing pauses, since a release can fail,
 * or overtake an acquire. The answer is final if the release was sent when no acquire could take effect any more.
 * Without an answer, it stops once the lock has expired by itself. If a client queues an acquire for longer than a ttl,
 * the releases pause, and begin again when that acquire has ended.
 */
export async function giveBack(request: AbandonedRequest): Promise<void> {
  const { acquires, ttl, longestPause, release } = request;
  const begun = clock.monotonic();
  const settled = acquires.settled();
  const pauses = () => growingPauses(shortestPause, longestPause);
  const isAnswered = (pause: number) =>
    release(pause).then(
      () => true,
      () => false,
    );
  for (const pause of pauses()) {
    if (acquires.end < Infinity || clock.monotonic() >= begun + ttl) break;
    await isAnswered(pause);
    await Promise.race([idlePause(pause), settled]);
  }
  await settled;
  const forgotten = Math.max(begun, acquires.end) + ttl;
  for (const pause of pauses()) {
    const isLast = acquires.isOver;
    const answered = await isAnswered(pause);
    if (isLast && (answered || clock.monotonic() >= forgotten)) return;
    await idlePause(pause);
  }
}
