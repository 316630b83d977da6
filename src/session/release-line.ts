/**
 * Sends the releases of leftovers, a few at a time. In an outage every attempt fails, and each has a lock to give
 * back: all their releases together would fill the queue of the client, and burden a server in trouble.
 */
import { Context, outsideCallers } from '../base/context.js';
import { clock, idlePause } from '../base/time/clock.js';
import { growingPauses } from '../base/time/pauses.js';

/** How many releases of one store may be in flight. The others wait in line. */
const mostInFlight = 20;
/** The pauses after a failure, during which no release is sent. They grow until a release succeeds. */
const newBackoff = () => growingPauses(50, 1_000);
/** A full line counts as stuck once it has not moved for this many milliseconds. */
const stuckAfter = 250;

export class ReleaseLine {
  #inFlight = 0;
  readonly #waiting: (() => void)[] = [];
  #backoff: ReturnType<typeof newBackoff> | undefined;
  #backoffEnd = -Infinity;
  #lastSentAt = -Infinity;
  /** How many of the releases that have passed the line are in flight. */
  #passing = 0;
  /** The releases that pass if the full line gets stuck. They share one timer. */
  readonly #readyToPass = new Set<() => void>();
  #isWatching = false;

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

  /** @param release never rejects. */
  passIfStuck(release: () => Promise<unknown>): () => void {
    const context = new Context('dlock.Release');
    const pass = () => void context.runInAsyncScope(() => this.#pass(release));
    if (!this.#isFullButMoving) pass();
    else {
      // The releases that have just been sent may hang, too.
      this.#readyToPass.add(pass);
      if (!this.#isWatching) outsideCallers(() => void this.#watch());
    }
    return () => this.#readyToPass.delete(pass);
  }

  async #pass(release: () => Promise<unknown>): Promise<void> {
    if (!this.#isStuck || this.#passing === mostInFlight) return;
    this.#passing += 1;
    await release();
    this.#passing -= 1;
  }

  async #watch(): Promise<void> {
    this.#isWatching = true;
    do await idlePause(stuckAfter);
    while (this.#isFullButMoving);
    this.#isWatching = false;
    for (const pass of this.#readyToPass) pass();
    this.#readyToPass.clear();
  }

  get #isFullButMoving(): boolean {
    return this.#isFull && !this.#isStuck;
  }

  get #isFull(): boolean {
    return this.#inFlight === mostInFlight;
  }

  get #isStuck(): boolean {
    const isStill = clock.monotonic() >= this.#lastSentAt + stuckAfter;
    return this.#isBackingOff || (this.#isFull && isStill);
  }

  get #isBackingOff(): boolean {
    return clock.monotonic() < this.#backoffEnd;
  }
}
