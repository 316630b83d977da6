/**
 * Sends the releases of abandoned locks, a few at a time. In an outage every attempt fails, and each has a lock to give
 * back: all their releases together would fill the queue of the client, and burden a server in trouble.
 */
import { clock } from '../base/clock.js';
import { growingPauses } from '../base/pauses.js';
import type { LockStore } from '../store.js';

/** How many releases of one store may be in flight. The others wait in line. */
const mostInFlight = 20;
/** For how long no release is sent after a failure. The time grows until one succeeds. */
const newBackoff = () => growingPauses(50, 1_000);

class ReleaseLine {
  #inFlight = 0;
  readonly #waiting: (() => void)[] = [];
  #backoff: ReturnType<typeof newBackoff> | undefined;
  #backoffEnd = -Infinity;

  async send(release: () => Promise<unknown>): Promise<void> {
    if (this.#inFlight < mostInFlight) this.#inFlight += 1;
    else await new Promise<void>((begin) => this.#waiting.push(begin));
    try {
      if (this.#isBackingOff) throw new Error('the store is in trouble');
      await release();
      this.#backoff = undefined;
    } catch (error) {
      // Of several that fail together, the first counts.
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

  get #isBackingOff(): boolean {
    return clock.monotonic() < this.#backoffEnd;
  }
}

const lines = new WeakMap<LockStore, ReleaseLine>();

/** Rejects if the release fails, or if another one has just failed. The caller then tries again later. */
export function throttleRelease(store: LockStore, release: () => Promise<unknown>): Promise<void> {
  const line = lines.get(store) ?? new ReleaseLine();
  lines.set(store, line);
  return line.send(release);
}
