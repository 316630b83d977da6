/** How much of each kind of client the attempts may use. The rest is for renewals, releases and the application. */
import type { MostTogether } from '../../../store.js';
import { fewTogether } from '../../shared/together.js';

export interface Capacity extends MostTogether {
  /** The store's `maxAttemptsInFlight`. */
  readonly inFlight: number;
}

/** With this many attempts in flight, a renewal on the same connection waits for about ten milliseconds. */
const mostInFlight = 1_000;

/**
 * For a client that pipelines its commands. Attempts get a quarter of its queue, since as many releases may be in
 * flight, too. The callers of a shared lock get a twentieth: they all begin their work at once, and each may send
 * several commands beside the next burst.
 *
 * @param limit returns how many commands the client accepts at once. Some clients show that only after a request.
 * @param isReady returns false while the client is not connected, or does not show that limit yet.
 */
export function queueCapacity(limit: () => number, isReady = () => true): Capacity {
  const quarter = () => Math.ceil(limit() / 4);
  return {
    inFlight: Math.min(mostInFlight, quarter()),
    get startsTogether() {
      return isReady();
    },
    get severalLocks() {
      return quarter();
    },
    get oneLock() {
      return Math.floor(limit() / 20);
    },
  };
}

/**
 * For such a client of a cluster. Only the bursts follow its limit: with a lower `inFlight`, the attempts that hang on
 * one node would soon hold up the locks on all others.
 */
export function clusterCapacity(limit: () => number, isReady?: () => boolean): Capacity {
  return Object.assign(queueCapacity(limit, isReady), { inFlight: mostInFlight });
}

const few: MostTogether = {
  oneLock: fewTogether,
  // Larger bursts and their releases would put a hundred commands ahead of the application's in a small pool.
  oneBusyLock: 40,
  severalLocks: fewTogether,
};

/** For a pool of node-redis. Each connection carries one command at a time, and by default there are up to 100. */
export const poolCapacity: Capacity = { ...few, inFlight: 100 };

/** For a command function. The store cannot see whether a pipeline, a pool or HTTP is behind it. */
export const functionCapacity: Capacity = { ...few, inFlight: mostInFlight };
