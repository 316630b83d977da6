/**
 * Lets the bursts of a store grow while its callers fall behind. Small bursts keep a pool small, but four callers in each
 * round trip of 30 ms are only 133 a second. All locks of the store share the size, or one lock would starve the others.
 */
import { type Moment, now } from '../base/clock.js';
import type { LockStore } from '../store.js';
import type { Waiter } from './waiter.js';

/** For how many milliseconds after a burst its growth applies. Later, the application may be using most of the pool. */
const growthLife = 1_000;

interface Growth {
  readonly size: number;
  readonly until: Moment;
  /** How many milliseconds a burst takes if it waits for no connection. */
  readonly roundTrip: number;
}

const growths = new WeakMap<LockStore, Growth>();

/** How many attempts the bursts of a store may have now, all together. */
export function burstBound(store: LockStore): number {
  const growth = growths.get(store);
  if (growth && now() < growth.until) return growth.size;
  return store.dlockMostTogether?.oneLock ?? Infinity;
}

/**
 * Doubles the bound if the first caller of a burst had waited long, and the burst was quick. Otherwise halves it: a slow
 * burst has waited in a full pool, ahead of renewals and of the application's commands.
 *
 * @param sentAt when the burst was sent. It has just ended.
 */
export function adjustBursts(store: LockStore, { since, options }: Waiter, sentAt: Moment): void {
  const { oneLock: least = Infinity, oneBusyLock: most = least } = store.dlockMostTogether ?? {};
  if (most <= least) return;
  const took = now() - sentAt;
  const bound = burstBound(store);
  // The estimate rises slowly while bursts are small, since a failover may have moved the server farther away.
  const earlier = growths.get(store)?.roundTrip ?? took;
  const roundTrip = Math.min(took, bound === least ? earlier + 1 : earlier);
  // Doubling a burst doubles its time in a full pool. The 20 ms allow for the noise of a near server.
  const isQuick = took < 1.5 * roundTrip + 20;
  const isBehind = sentAt - since > Math.min(options.wait / 8, options.timeout);
  const size =
    isQuick && isBehind ? Math.min(2 * bound, most) : Math.max(Math.floor(bound / 2), least);
  growths.set(store, { size, until: now() + growthLife, roundTrip });
}
