import { idlePause } from '../base/time/clock.js';

/** Tracks the background work that may still take or release a lock, so that `settled` can wait for it. */
export class Background {
  readonly #works = new Set<Promise<unknown>>();
  /** How often `settled` has ended. */
  #settlings = 0;

  /** @param work must never reject. */
  add(work: Promise<unknown>): void {
    this.#works.add(work);
    void work.then(() => this.#works.delete(work));
  }

  /** Resolves once there is no work left, including any that began in the meantime. */
  async ended(): Promise<void> {
    while (this.#works.size > 0) await Promise.all(this.#works);
  }

  /** Begins optional work after `ms` milliseconds, unless `settled` ends first. The application may then have closed its client. */
  async unlessSettled(ms: number, begin: () => void): Promise<void> {
    const before = this.#settlings;
    await idlePause(ms);
    if (this.#settlings === before) begin();
  }

  noteSettled(): void {
    this.#settlings += 1;
  }
}
