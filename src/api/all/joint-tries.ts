/**
 * Tries several locks together, for a caller of `acquireAll` or `tryAcquireAll`.
 *
 * Some stores can chain tries: they skip each try unless the one before it was granted. Such tries never take a
 * lock out of order, so they can follow right behind the attempt on the first lock.
 *
 * Other tries may take a lock although an earlier one is refused, so two callers can refuse each other. Only a caller
 * that waits sends them, and only once it has the first lock: callers that want the same locks then wait for that one,
 * and leave the others alone.
 */
import { internalsOf } from '../../base/internals.js';
import { clock, type Moment, now } from '../../base/time/clock.js';
import { LockAttempt, publishAbandoned } from '../../lease/attempt.js';
import type { HeldLease } from '../../lease/lease.js';
import { LocalLock } from '../../lease/local-locks.js';
import type { ResolvedOptions } from '../../lease/options.js';
import { spareAttempts } from '../../requests/admission.js';
import { inBackground } from '../../requests/background.js';
import type { LockRequest } from '../../requests/request.js';
import type { LockStore, PreviousAttempt } from '../../store.js';
import { mostTogether, startsTogether, takeInOrder } from '../../waiting/in-order.js';
import { PendingGrant, stalledAfter } from '../../waiting/pending-grant.js';
import { wasPausedSince } from '../../waiting/waiter.js';
import { withDeadline } from './deadline.js';

type Try = { readonly attempt: LockAttempt; readonly grant: PendingGrant };

/**
 * A proxy may keep the locks on different servers, or reject a script for two of them. So after a chained try was skipped
 * behind a grant, or has failed early, a store gets no chained tries for this many milliseconds.
 */
const chainPause = 10_000;
const chainBrokeAt = new WeakMap<LockStore, number>();

/** The tries of one call. */
export class JointTries {
  readonly #store: LockStore;
  readonly #names: readonly string[];
  readonly #options: ResolvedOptions;
  /** The last group of tries, by name. */
  #tries = new Map<string, Try>();
  /** When that group was sent. Undefined once it has been read. */
  #sentAt: Moment | undefined;
  /** The attempt on the first lock, if tries are chained behind it. */
  #first: LockRequest | undefined;
  /** Whether the caller takes its remaining locks one at a time. */
  #isSerial = false;

  constructor(store: LockStore, names: readonly string[], options: ResolvedOptions) {
    this.#store = store;
    this.#names = names;
    this.#options = options;
  }

  get #shareOfQueue(): number {
    return internalsOf(this.#store).mostTogether?.severalLocks ?? Infinity;
  }

  get #mayChain(): boolean {
    const store = this.#store;
    if (this.#options.limit > 1 || internalsOf(store).chainedAcquire !== store.acquire)
      return false;
    // `giveBack` may release all the locks at once, so they must fit into the client's queue.
    if (this.#names.length > this.#shareOfQueue) return false;
    return clock.monotonic() - (chainBrokeAt.get(store) ?? -Infinity) > chainPause;
  }

  get #startsWithChain(): boolean {
    return startsTogether(this.#store) && this.#mayChain;
  }

  /** Chains tries behind the attempt on the first lock, if that has just been sent. */
  sendBehind({ request }: LockAttempt): void {
    if (!request.isSent || !this.#startsWithChain) return;
    // These tries count as a group only once they are read. Until then, other calls see them only as attempts in flight.
    const names = this.#namesFrom(1, spareAttempts(this.#store, this.#shareOfQueue));
    if (names.length === 0) return;
    this.#first = request;
    this.#send(names, request);
  }

  /**
   * For a caller that has the locks before this index. Tries the next ones, unless `sendBehind` has done so. Returns
   * false if the caller has to take the next lock alone.
   */
  sendFrom(index: number): boolean {
    if (this.#sentAt !== undefined) return true;
    if (this.#isSerial || (this.#options.wait === 0 && !this.#mayChain)) return false;
    const names = this.#namesFrom(index);
    if (names.length > 1) this.#send(names);
    return names.length > 1;
  }

  /** The names end before a lock that this process holds or waits for, since a try would overtake its callers. */
  #namesFrom(from: number, most = Infinity): string[] {
    const names = this.#names;
    const spare = mostTogether(this.#store, 'severalLocks', this.#options);
    const last = Math.min(names.length, from + spare, from + most);
    let end = from;
    while (end < last && !LocalLock.find(this.#store, names[end] as string)) end += 1;
    return names.slice(from, end);
  }

  #send(names: readonly string[], first?: PreviousAttempt): void {
    const start = now();
    this.#sentAt = start;
    this.#tries = new Map();
    const isChained = this.#mayChain;
    let previous = first;
    for (const name of names) {
      const tried = this.#try(name, start, previous);
      this.#tries.set(name, tried);
      if (isChained) previous = tried.attempt.request;
    }
  }

  #try(name: string, start: Moment, before: PreviousAttempt | undefined): Try {
    // A copy, or each lease would keep the requests of all earlier ones in memory.
    const previous = before && { name: before.name, token: before.token };
    const { signal, timeout } = this.#options;
    // After an abort, only an attempt that knows of it counts as a suspect.
    const how = previous && { previous, signal };
    const attempt = new LockAttempt({ store: this.#store, name }, this.#options, how);
    const answer = attempt.answer.catch((error) => {
      // A proxy may reject just the chain, in words that the store does not know. The caller then asks again.
      const mayBeRejected = previous && !signal?.aborted && now() - start < timeout / 2;
      if (mayBeRejected) chainBrokeAt.set(this.#store, clock.monotonic());
      if (mayBeRejected || wasPausedSince(start, this.#options)) return undefined;
      throw error;
    });
    return { attempt, grant: new PendingGrant(this.#store, answer) };
  }

  /**
   * Passes the leases to `keep`, up to the first refusal. The others are released: a caller that kept them while it
   * waits for an earlier lock could deadlock. After `wait` milliseconds, a stalled answer is no longer awaited.
   */
  async read(wait: number, keep: (lease: HeldLease) => void): Promise<void> {
    const { signal } = this.#options;
    const start = this.#sentAt as Moment;
    this.#sentAt = undefined;
    const grants = [...this.#tries.values()].map(({ grant }) => grant);
    let kept = 0;
    const take = (lease: HeldLease) => {
      keep(lease);
      kept += 1;
      return true;
    };
    try {
      const read = (end: Promise<void>) => takeInOrder(this.#store, grants, take, end);
      const outcome = await withDeadline(Math.max(wait, stalledAfter), signal, read);
      if (outcome !== 'skipped') this.#isSerial = outcome !== 'granted';
      else if (kept > 0 || this.#first?.phase === 'granted')
        chainBrokeAt.set(this.#store, clock.monotonic());
    } catch (error) {
      const names = [...this.#tries.keys()];
      const name = (names[kept] ?? names.at(-1)) as string;
      publishAbandoned(name, this.#options, start, signal?.aborted ? 'abort' : 'store-error');
      throw error;
    }
  }

  /**
   * For the end of the call: releases the leases that it does not return, and the tries that it has not read.
   *
   * `discard` sends only a few releases at a time. The chain of the next call would overtake them, and be refused.
   */
  giveBack(leases: readonly HeldLease[]): void {
    if (this.#sentAt !== undefined) for (const { grant } of this.#tries.values()) grant.release();
    for (const lease of leases) {
      lease.onLost(undefined);
      if (this.#startsWithChain) void inBackground(this.#store, lease.releaseUnused());
      else lease.discard();
    }
  }

  /** The try of that lock, if it was given up and may still hold the lock. */
  inDoubt(name: string): LockAttempt | undefined {
    const { attempt, grant } = this.#tries.get(name) ?? {};
    return grant?.mayHoldLock ? attempt : undefined;
  }
}
