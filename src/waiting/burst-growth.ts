/**
 * Lets the bursts of a store grow while its callers fall behind. Small bursts keep a pool small, but four callers in each
 * round trip of 30 ms are only 133 a second. All locks of the store share the bound, or one lock would starve the others.
 */
import { internalsOf } from '../base/internals.js';
import { type Moment, now } from '../base/time/clock.js';
import type { LockStore } from '../store.js';
import type { Waiter } from './waiter.js';

/** For how many milliseconds after a burst its growth applies. Later, the application may be using most of the pool. */
const growthLife = 1_000;
/** A burst is slow if it takes this many milliseconds longer than a round trip. It delays a renewal by as much. */
const longestDelay = 40;

interface Growth {
  readonly bound: number;
  readonly until: Moment;
  /** An estimate in milliseconds, from the time of the quickest burst. */
  readonly roundTrip: number;
}

const growths = new WeakMap<LockStore, Growth>();
/** When the callers of any lock were last seen to be behind. */
const behindAt = new WeakMap<LockStore, Moment>();

/** How many attempts the bursts of a store may have now, all together. */
export function burstBound(store: LockStore): number {
  const growth = growths.get(store);
  if (growth && now() < growth.until) return growth.bound;
  return internalsOf(store).mostTogether?.oneLock ?? Infinity;
}

export type OnBurstEnd = (inFlight: number) => void;

/**
 * Call it before each burst, even if the bursts of other locks leave no room for it.
 *
 * @returns the function to call when the burst has ended, with the number of attempts that all bursts had in flight when
 * it began. It halves the bound, since a slow burst has waited in a full pool, ahead of renewals and of the application's
 * commands. But if callers were behind and the burst was quick, it allows at least twice that number. Undefined if the
 * bursts of this store do not grow.
 */
export function measureBurst(store: LockStore, first: Waiter): OnBurstEnd | undefined {
  const { oneLock: least = Infinity, oneBusyLock: most = least } =
    internalsOf(store).mostTogether ?? {};
  if (most <= least) return undefined;
  const { since, options, next } = first;
  const start = now();
  if (next && start - since > Math.min(options.wait / 8, options.timeout))
    behindAt.set(store, start);
  const before = burstBound(store);
  return (inFlight) => {
    const took = now() - start;
    // The estimate rises slowly while bursts are small, since a failover may have moved the server farther away.
    const earlier = growths.get(store)?.roundTrip ?? took;
    const roundTrip = Math.min(took, before === least ? earlier + 1 : earlier);
    const mayGrow = took < roundTrip + longestDelay && (behindAt.get(store) ?? -Infinity) >= start;
    const bound = Math.min(
      Math.max(mayGrow ? 2 * inFlight : 0, Math.floor(before / 2), least),
      most,
    );
    growths.set(store, { bound, until: now() + growthLife, roundTrip });
  };
}
