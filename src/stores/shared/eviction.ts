/**
 * A cache whose memory is full evicts keys, also held locks and the markers of finished periods. So the stores for Redis
 * and Memcached refuse such a server, unless the user has set `allowEviction`. This file has what the two share.
 */
import { trialName } from '../../base/arguments/names.js';
import { refusedSetUp } from '../../base/errors/set-up.js';
import { clock } from '../../base/time/clock.js';
import { doneToken } from '../../base/token-format.js';

/** The option of the stores for Redis and Memcached. */
export interface EvictionOptions {
  /**
   * Whether to take locks on a server that evicts keys when its memory is full. A lock can then get two holders, and
   * a finished period can run again. Default: false, and attempts on such a server fail with a `StoreError`.
   */
  allowEviction?: boolean | undefined;
}

/** How long a reading of the server counts. An operator, a failover or the load may change the result. */
export const readingTtlMs = 10_000;

/**
 * Whether an attempt is never refused. The work of a marker has been done. `checkStore` reports eviction itself, and
 * must also find the other faults of the server.
 */
export function isExempt(name: string, token: string): boolean {
  return token === doneToken || name.startsWith(`${trialName}-`);
}

export function evictionRefusal(causeAndRemedy: string): Error {
  const error = new Error(
    `${causeAndRemedy}. Or accept the risk: give the store the option allowEviction: true, or add allowEviction=true to the parameters of its URL`,
  );
  return refusedSetUp('eviction', error);
}

/** Caches a reading that costs a request of its own. Concurrent attempts share one request. */
export class CachedReading {
  readonly #read: () => Promise<string | undefined>;
  readonly #maxWaitMs: number;
  /** The reading in flight, or one that has found a fault. Undefined if the server has passed. */
  #verdict: Promise<void> | undefined;
  /** By the monotonic clock. */
  #expiresAt = -Infinity;

  /**
   * @param read resolves to the cause and the remedy if the server must be refused. A rejection is not cached.
   * @param maxWaitMs after this time, new attempts no longer wait for a request in flight, since it may hang.
   */
  constructor(read: () => Promise<string | undefined>, maxWaitMs: number) {
    this.#read = read;
    this.#maxWaitMs = maxWaitMs;
  }

  /** Rejects if the server is refused. Returns undefined if it has passed lately, so that the attempt need not wait. */
  check(): Promise<void> | undefined {
    if (clock.monotonic() >= this.#expiresAt) this.#refresh();
    return this.#verdict;
  }

  #refresh(): void {
    const startedAt = clock.monotonic();
    const verdict: Promise<void> = this.#read().then(
      (fault) => {
        this.#verdict = fault ? verdict : undefined;
        this.#expiresAt = startedAt + readingTtlMs;
        if (fault) throw evictionRefusal(fault);
      },
      (error) => {
        if (this.#verdict === verdict) this.#expiresAt = -Infinity;
        throw error;
      },
    );
    this.#verdict = verdict;
    this.#expiresAt = startedAt + this.#maxWaitMs;
  }
}
