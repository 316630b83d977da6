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

export class ReleaseLines {
  readonly #failed = new ReleaseLine('waits');
  readonly #healthy = new ReleaseLine('moves on');
  #backoff: ReturnType<typeof newBackoff> | undefined;
  #backoffEnd = -Infinity;

  /** For a token whose requests have all been answered. It must not wait behind releases that hang on another node. */
  sendHealthy(release: Release): Promise<void> {
    return this.#healthy.send(release);
  }

  /** For a token with a failed request. Also rejects without sending, if another such release has just failed. */
  sendAfterFailure(release: Release): Promise<void> {
    return this.#failed.send(async () => {
      if (this.#isBackingOff) throw new Error('the store is in trouble');
      try {
        await release();
        this.#backoff = undefined;
      } catch (error) {
        this.#backOff();
        throw error;
      }
    });
  }

  get #isBackingOff(): boolean {
    return clock.monotonic() < this.#backoffEnd;
  }

  /** If several releases fail together, only the first one starts a pause. */
  #backOff(): void {
    if (this.#isBackingOff) return;
    this.#backoff ??= newBackoff();
    this.#backoffEnd = clock.monotonic() + this.#backoff.next().value;
  }
}

class ReleaseLine {
  readonly #ifStuck: 'waits' | 'moves on';
  readonly #inFlight = new Set<Release>();
  readonly #waiting: { release: Release; begin: () => void }[] = [];
  #timer: unknown;

  /** @param ifStuck `moves on`: the releases in flight then stop counting. */
  constructor(ifStuck: 'waits' | 'moves on') {
    this.#ifStuck = ifStuck;
  }

  async send(release: Release): Promise<void> {
    if (this.#inFlight.size < mostInFlight) this.#inFlight.add(release);
    else {
      await new Promise<void>((begin) => {
        if (this.#waiting.push({ release, begin }) === 1) this.#watch();
      });
    }
    try {
      await release();
    } finally {
      if (this.#inFlight.delete(release)) this.#advance();
    }
  }

  #advance(): void {
    for (const { release, begin } of this.#waiting.splice(0, mostInFlight - this.#inFlight.size)) {
      this.#inFlight.add(release);
      begin();
    }
    this.#watch();
  }

  #watch(): void {
    clock.clearTimer(this.#timer);
    if (this.#ifStuck === 'waits' || this.#waiting.length === 0) return;
    const moveOn = () => {
      this.#inFlight.clear();
      this.#advance();
    };
    this.#timer = outsideCallers(() => clock.setTimer(moveOn, stuckAfter, 'idle'));
  }
}
