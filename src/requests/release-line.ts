/**
 * Sends the releases of abandoned locks, a few at a time. In an outage every attempt fails, and each has a lock to give
 * back: all their releases together would fill the queue of the client, and burden a server in trouble.
 */
import { clock } from '../base/time/clock.js';
import { growingPauses } from '../base/time/pauses.js';
import type { LockStore } from '../store.js';

/** How many releases of one store may be in flight. The others wait in line. */
const mostInFlight = 20;
/** The pauses after a failure, during which no release is sent. They grow until a release succeeds. */
const newBackoff = () => growingPauses(50, 1_000);
/** A full line counts as stuck once it has not moved for this many milliseconds. */
const stuckAfter = 250;

class ReleaseLine {
  #inFlight = 0;
  readonly #waiting: (() => void)[] = [];
  #backoff: ReturnType<typeof newBackoff> | undefined;
  #backoffEnd = -Infinity;
  #lastSentAt = -Infinity;
  /** How many of the releases that have passed the line are in flight. */
  #passing = 0;

  async send(release: () => Promise<unknown>): Promise<void> {
    if (this.#inFlight < mostInFlight) this.#inFlight += 1;
    else await new Promise<void>((begin) => this.#waiting.push(begin));
    try {
      if (this.#isBackingOff) throw new Error('the store is in trouble');
      this.#lastSentAt = clock.monotonic();
      await release();
      this.#backoff = undefined;
    } catch (error) {
      // If several releases fail together, only the first one starts a pause.
      if (!this.#isBackingOff) {
        this.#backoff ??= newBackoff();
        this.#backoffEnd = clock.monotonic() + this.#backoff.next().value;
      }
      throw error;
    } finally {
      const next = this.#waiting.shift();
      if (next) next();
      else this.#inFlight -= 1;
    }
  }

  passIfStuck(release: () => Promise<unknown>): void {
    if (!this.#isStuck || this.#passing === mostInFlight) return;
    this.#passing += 1;
    const end = () => (this.#passing -= 1);
    release().then(end, end);
  }

  get #isStuck(): boolean {
    const isFull = this.#inFlight === mostInFlight;
    return this.#isBackingOff || (isFull && clock.monotonic() > this.#lastSentAt + stuckAfter);
  }

  get #isBackingOff(): boolean {
    return clock.monotonic() < this.#backoffEnd;
  }
}

const lines = new WeakMap<LockStore, ReleaseLine>();

/**
 * Calls `release` when few enough releases are in flight. Rejects if it fails, or without calling it if another release
 * has just failed. The caller then tries again later.
 */
export function throttleRelease(store: LockStore, release: () => Promise<unknown>): Promise<void> {
  const line = lines.get(store) ?? new ReleaseLine();
  lines.set(store, line);
  return line.send(release);
}

/**
 * Calls `release` at once if `throttleRelease` would reject it, or make it wait behind releases that get no answer. Only a
 * few releases pass at a time, since their server may have stopped answering, too.
 */
export function passStuckReleases(store: LockStore, release: () => Promise<unknown>): void {
  lines.get(store)?.passIfStuck(release);
}
