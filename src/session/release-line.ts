/**
 * Sends the releases of clean-ups, a few at a time. In an outage every attempt fails, and each needs a release. All these
 * releases together would fill the queue of the client, and burden a server in trouble.
 */
import { clock } from '../base/time/clock.js';
import { growingPauses } from '../base/time/pauses.js';

/** How many releases of one store may be in flight. The others wait in line. */
const mostInFlight = 20;
/** The pauses after a failure, during which no release is sent. They grow until a release succeeds. */
const newBackoff = () => growingPauses(50, 1_000);

export class ReleaseLine {
  #inFlight = 0;
  readonly #waiting: (() => void)[] = [];
  #backoff: ReturnType<typeof newBackoff> | undefined;
  #backoffEnd = -Infinity;

  /** Rejects if the release fails, or without sending it if another release has just failed. */
  async send(release: () => Promise<unknown>): Promise<void> {
    if (this.#inFlight < mostInFlight) this.#inFlight += 1;
    else await new Promise<void>((begin) => this.#waiting.push(begin));
    try {
      if (this.#isBackingOff) throw new Error('the store is in trouble');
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

  get #isBackingOff(): boolean {
    return clock.monotonic() < this.#backoffEnd;
  }
}
