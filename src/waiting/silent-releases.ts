/**
 * Other libraries, such as redlock, release a lock without a notification. Their tokens look like Dlock's, so a refusal
 * does not tell who holds the lock. But a process that finds a lock free before its expiry, without having been
 * notified, expects that to happen again. For a while, its local queues poll although the store notifies them.
 *
 * The end of a `minHold` can look the same, and the other library may be gone after a deployment. So one silent release
 * causes a limited number of polls.
 */
import { clock } from '../base/clock.js';
import type { LockStore } from '../store.js';

/** How many more local queues of each store may begin to poll. */
const queuesLeft = new WeakMap<LockStore, number>();
const queuesPerRelease = 20;
const mostQueues = 1_000;
/** How often one queue polls, unless it notices a silent release itself. */
const pollsPerQueue = 200;
/** A grant that comes up to this many milliseconds before the announced expiry may be due to that expiry. */
const expiryMargin = 10;

/** Decides whether one local queue polls. */
export class SilentReleases {
  readonly #store: LockStore;
  /** Undefined until the queue has begun to poll. */
  #pollsLeft: number | undefined;
  /** A grant before this time shows a silent release. By the monotonic clock. */
  #heldUntil = -Infinity;

  constructor(store: LockStore) {
    this.#store = store;
  }

  /** The lock should stay held for `ms` milliseconds. Pass 0 if there is a reason to ask for it sooner. */
  expectHeldFor(ms: number): void {
    this.#heldUntil = clock.monotonic() + ms - expiryMargin;
  }

  granted(): void {
    if (this.#store.dlockSharesKeys && clock.monotonic() < this.#heldUntil) {
      this.#beginPolling(queuesPerRelease);
    }
    this.expectHeldFor(0);
  }

  /** Returns whether the next sleep ends with a poll, and counts that poll. */
  takePoll(): boolean {
    if (this.#pollsLeft === undefined && queuesLeft.get(this.#store)) this.#beginPolling(-1);
    if (!this.#pollsLeft) return false;
    this.#pollsLeft -= 1;
    return true;
  }

  /** @param change by how many the store's `queuesLeft` changes. */
  #beginPolling(change: number): void {
    this.#pollsLeft = pollsPerQueue;
    queuesLeft.set(this.#store, Math.min(mostQueues, (queuesLeft.get(this.#store) ?? 0) + change));
  }
}
