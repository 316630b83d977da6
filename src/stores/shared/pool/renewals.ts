/** How long a store may wait for silent connections, while a lease needs an answer. Times are in milliseconds. */
import { clock } from '../../../base/clock.js';

/**
 * A renewal is due after a third of the ttl, and gives up after another third. The next try must succeed in the last
 * third, even if one login hangs. The lower limit is for `release({ after })`, which may extend by a few milliseconds.
 */
export function patienceFor(ttl: number): number {
  return Math.max(ttl, 300) / 6;
}

/** The renewals that have begun since a pool last got an answer. */
export class Renewals {
  /** For each patience: when the last renewal with it gives up, by the monotonic clock. */
  readonly #ends = new Map<number, number>();

  add(ttl: number): void {
    const patience = patienceFor(ttl);
    this.#ends.set(patience, clock.monotonic() + 2 * patience);
  }

  clear(): void {
    if (this.#ends.size > 0) this.#ends.clear();
  }

  /** That of the most urgent one. Infinity if there is none. */
  get patience(): number {
    let least = Infinity;
    for (const [patience, end] of this.#ends) {
      if (end < clock.monotonic()) this.#ends.delete(patience);
      else least = Math.min(least, patience);
    }
    return least;
  }
}
