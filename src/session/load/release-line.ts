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

/**
 * - `failed`: for tokens with a failed request. Their releases are likely to fail, too, so one failure starts a pause.
 * - `healthy`: for all others. Their releases may hang on one node of a cluster, so they stop counting once the line is
 *   stuck. A pause needs several failures in a row, since a short script would exit before the pause ends.
 */
type Kind = 'failed' | 'healthy';

const failuresBeforePause: Record<Kind, number> = { failed: 1, healthy: 3 };

export class ReleaseLine {
  readonly #kind: Kind;
  readonly #inFlight = new Set<Release>();
  readonly #waiting: { release: Release; begin: () => void }[] = [];
  #timer: unknown;
  #failuresInARow = 0;
  #backoff: ReturnType<typeof newBackoff> | undefined;
  #backoffEnd = -Infinity;

  constructor(kind: Kind) {
    this.#kind = kind;
  }

  /** Rejects if the release fails, or without sending it during a pause. */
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
      this.#failuresInARow = 0;
      this.#backoff = undefined;
    } catch (error) {
      // If several releases fail together, only the first one starts a pause.
      if (!this.#isBackingOff) this.#noteFailure();
      throw error;
    } finally {
      if (this.#inFlight.delete(release)) this.#advance();
    }
  }

  get #isBackingOff(): boolean {
    return clock.monotonic() < this.#backoffEnd;
  }

  #noteFailure(): void {
    if (++this.#failuresInARow < failuresBeforePause[this.#kind]) return;
    this.#backoff ??= newBackoff();
    this.#backoffEnd = clock.monotonic() + this.#backoff.next().value;
    // The waiting releases must hear of the failure, or they would go on keeping the process alive.
    if (this.#kind === 'healthy') this.#moveOn();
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
    if (this.#kind === 'healthy' && this.#waiting.length > 0)
      this.#timer = outsideCallers(() => clock.setTimer(this.#moveOn, stuckAfter, 'idle'));
  }
}
