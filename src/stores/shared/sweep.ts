/** Deletes unused locks from a store, in the background. */
import { clock, idlePause } from '../../base/clock.js';
import { outsideCallers } from '../../base/context.js';

/** The minimum time from the start of one sweep to the start of the next, in milliseconds. */
const interval = 3_600_000;

/** How many locks one request deletes at most. */
export const batch = 1_000;
/** The pause after each batch, in milliseconds. */
const batchPause = 100;

export class Sweep {
  readonly #deleteBatch: () => Promise<boolean>;
  /** When the next sweep may start, by the monotonic clock. */
  #nextAt = -Infinity;
  #running: Promise<unknown> = Promise.resolve();

  /** @param deleteBatch deletes one batch, and resolves to whether there may be more. */
  constructor(deleteBatch: () => Promise<boolean>) {
    this.#deleteBatch = deleteBatch;
  }

  /** Starts a sweep, at most once an hour. If it fails, the next one makes up for it. */
  begin(): void {
    if (clock.monotonic() < this.#nextAt) return;
    this.#nextAt = clock.monotonic() + interval;
    this.#running = outsideCallers(() => this.#deleteAll()).catch(() => {});
  }

  async #deleteAll(): Promise<void> {
    while (await this.#deleteBatch()) await idlePause(batchPause);
  }

  /** Resolves once the current sweep has ended. */
  async settled(): Promise<void> {
    await this.#running;
  }
}
