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

import { type Moment, now } from '../../base/time/clock.js';
import { LockAttempt, publishAbandoned } from '../../lease/attempt.js';
import type { HeldLease } from '../../lease/lease.js';
import type { ResolvedOptions } from '../../lease/options.js';
import type { LockRequest } from '../../requests/request.js';
import type { Session } from '../../session/session.js';
import type { PreviousAttempt } from '../../store.js';
import { takeInOrder } from '../../waiting/in-order.js';
import { PendingGrant, stalledAfter } from '../../waiting/pending-grant.js';
import { wasPausedSince } from '../../waiting/waiter.js';
import { withDeadline } from './deadline.js';

type Try = { readonly attempt: LockAttempt; readonly grant: PendingGrant };

/** The tries of one call. */
export class JointTries {
  readonly #session: Session;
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

  constructor(session: Session, names: readonly string[], options: ResolvedOptions) {
    this.#session = session;
    this.#names = names;
    this.#options = options;
  }

  get #shareOfQueue(): number {
    return this.#session.groups.most.severalLocks;
  }

  get #mayChain(): boolean {
    if (this.#options.limit > 1) return false;
    // `giveBack` may release all the locks at once, so they must fit into the client's queue.
    if (this.#names.length > this.#shareOfQueue) return false;
    return this.#session.groups.mayChain;
  }

  get #startsWithChain(): boolean {
    return this.#session.groups.most.startsTogether === true && this.#mayChain;
  }

  /** Chains tries behind the attempt on the first lock, if that has just been sent. */
  sendBehind({ request }: LockAttempt): void {
    if (!request.isSent || !this.#startsWithChain) return;
    // These tries count as a group only once they are read. Until then, other calls see them only as attempts in flight.
    const names = this.#namesFrom(1, this.#session.admission.spare(this.#shareOfQueue));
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
    const spare = this.#session.groups.room('severalLocks', this.#options);
    const last = Math.min(names.length, from + spare, from + most);
    let end = from;
    while (end < last && !this.#session.locks.find(names[end] as string)) end += 1;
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
    const attempt = new LockAttempt({ session: this.#session, name }, this.#options, how);
    const answer = attempt.answer.catch((error) => {
      // A proxy may reject just the chain, in words that the store does not know. The caller then asks again.
      const mayBeRejected = previous && !signal?.aborted && now() - start < timeout / 2;
      if (mayBeRejected) this.#session.groups.pauseChains();
      if (mayBeRejected || wasPausedSince(start, this.#options)) return undefined;
      throw error;
    });
    return { attempt, grant: new PendingGrant(this.#session, answer) };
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
      const read = (end: Promise<void>) => takeInOrder(this.#session, grants, take, end);
      const outcome = await withDeadline(Math.max(wait, stalledAfter), signal, read);
      if (outcome !== 'skipped') this.#isSerial = outcome !== 'granted';
      else if (kept > 0 || this.#first?.phase === 'granted') this.#session.groups.pauseChains();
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
      if (this.#startsWithChain) this.#session.background.add(lease.releaseUnused());
      else lease.discard();
    }
  }

  /** The try of that lock, if it was given up and may still hold the lock. */
  inDoubt(name: string): LockAttempt | undefined {
    const { attempt, grant } = this.#tries.get(name) ?? {};
    return grant?.mayHoldLock ? attempt : undefined;
  }
}
