/** Tries several locks together, for a caller of `acquireAll` that already has the locks before them. */
import { type Moment, now } from '../../base/time/clock.js';
import { LockAttempt, publishAbandoned } from '../../lease/attempt.js';
import type { HeldLease } from '../../lease/lease.js';
import { LocalLock } from '../../lease/local-locks.js';
import type { ResolvedOptions } from '../../lease/options.js';
import type { LockStore } from '../../store.js';
import { mostTogether, takeInOrder } from '../../waiting/in-order.js';
import { PendingGrant, stalledAfter } from '../../waiting/pending-grant.js';
import { wasPausedSince } from '../../waiting/waiter.js';
import { withDeadline } from './deadline.js';

type Try = { readonly attempt: LockAttempt; readonly grant: PendingGrant };

/** The tries of one call. */
export class JointTries {
  readonly #store: LockStore;
  readonly #options: ResolvedOptions;
  /** The last group of tries, by name. */
  #tries = new Map<string, Try>();
  /** Whether the caller takes its remaining locks one at a time. */
  #isSerial: boolean;

  constructor(store: LockStore, options: ResolvedOptions) {
    this.#store = store;
    this.#options = options;
    // Two callers that try their locks together can both be refused, so only a caller that waits does that.
    this.#isSerial = options.wait === 0;
  }

  /**
   * The names from the index `from` on that may be tried together. They end before a lock that this process holds or
   * waits for, since a try would overtake its callers.
   */
  namesToTry(names: readonly string[], from: number): string[] {
    // The first lock is taken alone: callers that want the same locks then wait for it, and leave the others alone.
    if (this.#isSerial || from === 0) return [];
    const spare = mostTogether(this.#store, 'severalLocks', this.#options);
    const last = Math.min(names.length, from + spare);
    let end = from;
    while (end < last && !LocalLock.find(this.#store, names[end] as string)) end += 1;
    return names.slice(from, end);
  }

  /**
   * Passes the leases to `keep`, up to the first refusal. The others are released: a caller that kept them while it
   * waits for an earlier lock could deadlock. After `wait` milliseconds, a stalled answer is no longer awaited.
   */
  async tryAll(
    names: readonly string[],
    wait: number,
    keep: (lease: HeldLease) => void,
  ): Promise<void> {
    const { signal } = this.#options;
    const start = now();
    this.#tries = new Map(names.map((name) => [name, this.#try(name, start)]));
    const grants = [...this.#tries.values()].map(({ grant }) => grant);
    let kept = 0;
    const take = (lease: HeldLease) => {
      keep(lease);
      kept += 1;
      return true;
    };
    try {
      const read = (end: Promise<void>) => takeInOrder(this.#store, grants, take, end);
      this.#isSerial =
        (await withDeadline(Math.max(wait, stalledAfter), signal, read)) !== 'granted';
    } catch (error) {
      const name = (names[kept] ?? names.at(-1)) as string;
      publishAbandoned(name, this.#options, start, signal?.aborted ? 'abort' : 'store-error');
      throw error;
    }
  }

  /** The try of that lock, if it was given up and may still hold the lock. */
  inDoubt(name: string): LockAttempt | undefined {
    const { attempt, grant } = this.#tries.get(name) ?? {};
    return grant?.mayHoldLock ? attempt : undefined;
  }

  #try(name: string, start: Moment): Try {
    const attempt = new LockAttempt({ store: this.#store, name }, this.#options);
    const answer = attempt.answer.catch((error) => {
      if (wasPausedSince(start, this.#options)) return undefined;
      throw error;
    });
    return { attempt, grant: new PendingGrant(this.#store, answer) };
  }
}
