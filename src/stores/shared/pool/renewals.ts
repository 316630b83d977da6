/** How long a store may wait for silent connections, while a lease needs an answer. Times are in milliseconds. */
import { clock } from '../../../base/time/clock.js';
import type { PooledConnection } from './connection.js';
import type { Member } from './member.js';

/**
 * For how many milliseconds a renewal waits for a silent connection or login, before it may get another connection.
 *
 * A renewal is due after a third of the ttl, and gives up after another third. The next try must succeed in the last
 * third, even if one login hangs. The lower limit is for `release({ after })`, which may extend by a few milliseconds.
 */
export function rescueDelayFor(ttl: number): number {
  return Math.max(ttl, 300) / 6;
}

/**
 * When a pool opens another connection beside those that are silent. Infinity: not before something changes.
 *
 * @param refusedAt when the server last refused a connection. By the monotonic clock, as is the result.
 */
export function nextRescue(
  members: readonly Member<PooledConnection>[],
  rescueDelay: number,
  refusedAt = -Infinity,
): number {
  const silent = members.filter(({ state }) => state === 'busy' || state === 'opening');
  if (silent.length === 0) return refusedAt === -Infinity ? Infinity : refusedAt + rescueDelay;
  const times = silent.map(({ since }) => since);
  const [first, last] = [Math.min(...times), Math.max(...times, refusedAt)];
  const rescuers = silent.filter(({ createdAt }) => createdAt >= first + rescueDelay / 2);
  // Three further logins cover the rest of the ttl.
  if (silent.some(({ state }) => state === 'opening'))
    return last + rescueDelay * (rescuers.length < 3 ? 1 : 3);
  // A stalled server answers pings but no requests. It gets only one more connection, for the last try of a renewal.
  const isStalled = rescuers.some(({ uses }) => uses === 1);
  return isStalled ? Infinity : Math.max(first + 2 * rescueDelay, last + rescueDelay);
}

/** The renewals that have begun since a pool last got an answer. */
export class Renewals {
  /** Maps each rescue delay to the time when the last renewal with that delay gives up, by the monotonic clock. */
  readonly #ends = new Map<number, number>();

  add(ttl: number): void {
    const rescueDelay = rescueDelayFor(ttl);
    this.#ends.set(rescueDelay, clock.monotonic() + 2 * rescueDelay);
  }

  clear(): void {
    if (this.#ends.size > 0) this.#ends.clear();
  }

  /** For how many milliseconds the most urgent renewal may wait for a silent connection. Infinity without a renewal. */
  get rescueDelay(): number {
    let least = Infinity;
    for (const [rescueDelay, end] of this.#ends) {
      if (end < clock.monotonic()) this.#ends.delete(rescueDelay);
      else least = Math.min(least, rescueDelay);
    }
    return least;
  }
}
