/**
 * Limits the attempts that are sent together: the bursts of shared locks, and the joint tries of `acquireAll`. All
 * groups on a store share these limits, or one lock would starve the others.
 */
import { outsideCallers } from '../../base/context.js';
import { internalsOf } from '../../base/internals.js';
import { clock, type Moment, now } from '../../base/time/clock.js';
import type { LockStore, MostTogether } from '../../store.js';
import type { Admission } from './admission.js';

/**
 * The ttl or the timeout, whichever is shorter, must have this many milliseconds for each attempt in flight.
 * Sending the attempts, reading their answers and releasing the leases must take only a small part of that time.
 */
const timePerAttempt = 15;
/** For how many milliseconds after a burst its growth applies. Later, the application may be using most of the pool. */
const growthLife = 1_000;
/** A burst is slow if it takes this many milliseconds longer than a round trip. It delays a renewal by as much. */
const longestDelay = 40;
/** For how many milliseconds `pauseChains` lasts. */
const chainPause = 10_000;
/** For how long `wasRefused` remembers a refusal at most. */
const refusalMemoryMs = 10_000;

const unlimited: MostTogether = { oneLock: Infinity, severalLocks: Infinity };

interface Times {
  readonly ttl: number;
  readonly timeout: number;
}

interface Growth {
  readonly bound: number;
  readonly until: Moment;
  /** An estimate in milliseconds, from the time of the quickest burst. */
  readonly roundTrip: number;
}

export type OnBurstEnd = (inFlight: number) => void;

export class GroupLimits {
  readonly #store: LockStore;
  readonly #admission: Admission;
  #attempts = 0;
  #growth: Growth | undefined;
  /** When the callers of any lock were last seen to be behind. */
  #behindAt: Moment = -Infinity;
  #chainsPausedAt = -Infinity;
  readonly #refusedFirstLocks = new Set<string>();
  #forgetTimer: unknown;

  constructor(store: LockStore, admission: Admission) {
    this.#store = store;
    this.#admission = admission;
  }

  /** What the store's client can take. */
  get most(): MostTogether {
    return internalsOf(this.#store).mostTogether ?? unlimited;
  }

  /** How many attempts belong to groups that are still being read. */
  get attempts(): number {
    return this.#attempts;
  }

  count(change: number): void {
    this.#attempts += change;
  }

  /** How many attempts with these times may be sent together now. */
  room(kind: 'oneLock' | 'severalLocks', { ttl, timeout }: Times): number {
    const inTime = Math.floor(Math.min(ttl, timeout) / timePerAttempt);
    const bound = kind === 'oneLock' ? this.#burstBound : this.most.severalLocks;
    return Math.min(this.#admission.spare(inTime), bound - this.#attempts);
  }

  /** Whether the store's `acquire` is a `ChainedAcquire` that can be used now. */
  get mayChain(): boolean {
    const isChained = internalsOf(this.#store).chainedAcquire === this.#store.acquire;
    return isChained && clock.monotonic() - this.#chainsPausedAt > chainPause;
  }

  /** For a chain that has failed. A proxy may keep the locks on different servers, or reject a script for two of them. */
  pauseChains(): void {
    this.#chainsPausedAt = clock.monotonic();
  }

  /** Records the response for the first lock of a call that takes several. */
  recordFirstLock(name: string, isGranted: boolean): void {
    const refused = this.#refusedFirstLocks;
    if (isGranted) refused.delete(name);
    else refused.add(name);
    if (refused.size === 0 || this.#forgetTimer !== undefined) return;
    const forget = () => {
      refused.clear();
      this.#forgetTimer = undefined;
    };
    this.#forgetTimer = outsideCallers(() => clock.setTimer(forget, refusalMemoryMs, 'idle'));
  }

  /** Whether the last such call that began with this lock has just been refused there. */
  wasRefused(name: string): boolean {
    return this.#refusedFirstLocks.has(name);
  }

  get #burstBound(): number {
    return this.#growth && now() < this.#growth.until ? this.#growth.bound : this.most.oneLock;
  }

  /**
   * Lets the bursts grow while their callers fall behind. Small bursts keep a pool small, but four callers in each round
   * trip of 30 ms are only 133 a second. Call it before each burst, even if the bursts of other locks leave no room for it.
   *
   * @returns the function to call when the burst has ended, with the number of attempts that all bursts had in flight
   * when it began. It halves the bound, since a slow burst has waited in a full pool, ahead of renewals and of the
   * application's commands. But if callers were behind and the burst was quick, it allows at least twice that number.
   * Undefined if the bursts of this store do not grow.
   */
  measureBurst(isBehind: boolean): OnBurstEnd | undefined {
    const { oneLock: least, oneBusyLock: most = least } = this.most;
    if (most <= least) return undefined;
    const start = now();
    if (isBehind) this.#behindAt = start;
    const before = this.#burstBound;
    return (inFlight) => {
      const took = now() - start;
      // The estimate rises slowly while bursts are small, since a failover may have moved the server farther away.
      const earlier = this.#growth?.roundTrip ?? took;
      const roundTrip = Math.min(took, before === least ? earlier + 1 : earlier);
      const mayGrow = took < roundTrip + longestDelay && this.#behindAt >= start;
      const bound = Math.max(mayGrow ? 2 * inFlight : 0, Math.floor(before / 2), least);
      this.#growth = { bound: Math.min(bound, most), until: now() + growthLife, roundTrip };
    };
  }
}
