/**
 * Keeps track of when this store first saw each reservation of a lock. A reservation that is not taken up for
 * `reservationTtl` no longer keeps other tokens from taking the lock.
 */
import { clock } from '../../base/time/clock.js';
import { reservationTtl } from '../shared/queue-policy.js';
import type { Pair } from './answers.js';

/** How many reservations the store remembers. Without this limit, the entries of unused locks would stay forever. */
const maxRemembered = 1_000;

export class Reservations {
  /**
   * By the key of the lock: the revision of the reservation, and when this store first saw it, by the monotonic clock.
   */
  readonly #seen = new Map<string, { readonly revision: number; readonly since: number }>();

  /** Returns for how many more milliseconds a reservation keeps other tokens out. The first call starts its time. */
  timeLeft({ key, modRevision }: Pick<Pair, 'key' | 'modRevision'>): number {
    const known = this.#seen.get(key);
    const now = clock.monotonic();
    if (known?.revision === modRevision) return Math.max(0, known.since + reservationTtl - now);
    this.#seen.delete(key);
    const [oldest] = this.#seen.keys();
    if (this.#seen.size >= maxRemembered && oldest !== undefined) this.#seen.delete(oldest);
    this.#seen.set(key, { revision: modRevision, since: now });
    return reservationTtl;
  }
}
