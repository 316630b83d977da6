/**
 * Sends the releases of clean-ups, a few at a time. In an outage every attempt fails, and each needs a release. All these
 * releases together would fill the queue of the client, and burden a server in trouble.
 */
import { outsideCallers } from '../../base/context.js';
import { clock } from '../../base/time/clock.js';
import { growingPauses } from '../../base/time/pauses.js';

type Release = () => Promise<unknown>;

/** How many releases of one line may be in flight. */
const mostInFlight = 20;
/** A full line counts as stuck once it has not moved for this many milliseconds. */
const stuckAfter = 250;
/** The pauses after a failure, during which no release is sent. They grow until a release succeeds. */
const newBackoff = () => growingPauses(50, 1_000);

export class ReleaseLine {
  readonly #ifStuck: 'waits' | 'moves on';
  readonly #inFlight = new Set<Release>();
  readonly #waiting: { release: Release; begin: () => void }[] = [];
  #timer: unknown;
  #backoff: ReturnType<typeof newBackoff> | undefined;
  #backoffEnd = -Infinity;

  /** @param ifStuck `moves on`: the releases in flight then stop counting, since they may hang on one node of a cluster. */
  constructor(ifStuck: 'waits' | 'moves on') {
    this.#ifStuck = ifStuck;
  }

  /** Rejects if the release fails, or without sending it if another release has just failed. */
  async send(release: Release): Promise<void> {
    if (this.#inFlight.size < mostInFlight) this.#inFlight.add(release);
    else {
      await new Promise<void>((begin) => {
        if (this.#waiting.push({ release, begin }) === 1) this.#watch();
      });
    }
    try {
      if (this.#isBackingOff) throw new Error('the store is in trouble');
      await release();
      this.#backoff = undefined;
    } catch (error) {
      // If several releases fail together, only the first one starts a pause.
      if (!this.#isBackingOff) this.#backOff();
      throw error;
    } finally {
      if (this.#inFlight.delete(release)) this.#advance();
    }
  }

  get #isBackingOff(): boolean {
    return clock.monotonic() < this.#backoffEnd;
  }

  #backOff(): void {
    this.#backoff ??= newBackoff();
    this.#backoffEnd = clock.monotonic() + this.#backoff.next().value;
    // The waiting releases must hear of the failure, or they would go on keeping the process alive.
    if (this.#ifStuck === 'moves on') this.#moveOn();
  }

  readonly #moveOn = (): void => {
    this.#inFlight.clear();
    this.#advance();
  };

  #advance(): void {
    for (const { release, begin } of this.#waiting.splice(0, mostInFlight - this.#inFlight.size)) {
      this.#inFlight.add(release);
      begin();
    }
    this.#watch();
  }

  #watch(): void {
    clock.clearTimer(this.#timer);
    if (this.#ifStuck === 'moves on' && this.#waiting.length > 0)
      this.#timer = outsideCallers(() => clock.setTimer(this.#moveOn, stuckAfter, 'idle'));
  }
}
