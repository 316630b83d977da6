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

import { publishAbandoned } from '../../base/events.js';
import { type Moment, now } from '../../base/time/clock.js';
import { Claim } from '../../claim/claim.js';
import { HeldLease } from '../../lease/lease.js';
import type { ResolvedOptions } from '../../lease/options.js';
import type { Session } from '../../session/session.js';
import type { Attempt } from '../../store.js';
import { Group, longestHoldUp } from '../../waiting/group.js';
import { wasPausedSince } from '../../waiting/waiter.js';
import { withDeadline } from './deadline.js';

/** The tries of one call. */
export class JointTries {
  readonly #session: Session;
  readonly #names: readonly string[];
  readonly #options: ResolvedOptions;
  /** The last group of tries. */
  #group: Group | undefined;
  /** When that group was sent. Undefined once it has been read. */
  #sentAt: Moment | undefined;
  /** The claim on the first lock, if tries are chained behind it. */
  #first: Claim | undefined;
  /** Whether the caller takes its remaining locks one at a time. */
  #isSerial = false;

  constructor(session: Session, names: readonly string[], options: ResolvedOptions) {
    this.#session = session;
    this.#names = names;
    this.#options = options;
  }

  get #shareOfQueue(): number {
    return this.#session.groupLimits.most.severalLocks;
  }

  get #mayChain(): boolean {
    if (this.#options.limit > 1) return false;
    // `end` may release all the locks at once, so they must fit into the client's queue.
    if (this.#names.length > this.#shareOfQueue) return false;
    return this.#session.groupLimits.mayChain;
  }

  get #startsWithChain(): boolean {
    return this.#session.groupLimits.most.startsTogether === true && this.#mayChain;
  }

  /**
   * Chains tries behind the attempt on the first lock, if that has just been sent. If that lock has just been refused, the
   * chain waits for its grant: a process that polls for held locks would otherwise send a request for each name each time.
   */
  sendBehind(first: Claim): void {
    if (!first.isSent || !this.#startsWithChain) return;
    const { groupLimits } = this.#session;
    first.pendingAnswer?.then(
      ({ granted }) => groupLimits.recordFirstLock(first.name, granted),
      () => {},
    );
    if (groupLimits.wasRefused(first.name)) return;
    // These tries count as a group only once they are read. Until then, other calls see them only as attempts in flight.
    const names = this.#namesFrom(1, this.#session.admission.spare(this.#shareOfQueue));
    if (names.length === 0) return;
    this.#first = first;
    this.#send(names, first);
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
    const spare = this.#session.groupLimits.room('severalLocks', this.#options);
    const last = Math.min(names.length, from + spare, from + most);
    let end = from;
    while (end < last && !this.#session.locks.find(names[end] as string)) end += 1;
    return names.slice(from, end);
  }

  #send(names: readonly string[], first?: Claim): void {
    const start = now();
    this.#sentAt = start;
    this.#group = new Group(this.#session);
    const isChained = this.#mayChain;
    let previous = first;
    for (const name of names) {
      const claim = new Claim({ session: this.#session, name }, this.#options);
      this.#group.add(claim, this.#try(claim, start, previous));
      if (isChained) previous = claim;
    }
  }

  /** Resolves to undefined if the caller has to ask again. */
  #try(claim: Claim, start: Moment, before: Claim | undefined): Promise<Attempt | undefined> {
    const previous = before && { name: before.name, token: before.token };
    const { signal, timeout } = this.#options;
    // After an abort, only an attempt that knows of it counts as a suspect.
    return claim.ask(previous && { previous, signal }).catch((error) => {
      // A proxy may reject just the chain, in words that the store does not know.
      const mayBeRejected = previous && !signal?.aborted && now() - start < timeout / 2;
      if (mayBeRejected) this.#session.groupLimits.pauseChains();
      if (mayBeRejected || wasPausedSince(start, this.#options)) return undefined;
      throw error;
    });
  }

  /**
   * Passes the leases to `keep`, up to the first refusal. The other claims are abandoned: a caller that kept their locks
   * while it waits for an earlier one could deadlock. After `wait` milliseconds, a slow answer is no longer awaited.
   */
  async read(wait: number, keep: (lease: HeldLease) => void): Promise<void> {
    const { signal } = this.#options;
    const group = this.#group as Group;
    const start = this.#sentAt as Moment;
    this.#sentAt = undefined;
    let kept = 0;
    const take = (claim: Claim) => {
      keep(HeldLease.take(claim, this.#options));
      kept += 1;
    };
    try {
      const ms = Math.max(wait, longestHoldUp);
      const outcome = await withDeadline(ms, signal, (end) => group.read(take, end));
      if (outcome !== 'skipped') this.#isSerial = outcome !== 'granted';
      else if (kept > 0 || this.#wasFirstGranted(start)) this.#session.groupLimits.pauseChains();
    } catch (error) {
      const claim = (group.claims[kept] ?? group.claims.at(-1)) as Claim;
      publishAbandoned(claim, start, signal?.aborted ? 'abort' : 'store-error');
      throw error;
    }
  }

  /** Whether the attempt that a chain has followed was granted. After a refusal, its claim may have asked again. */
  #wasFirstGranted(chainSentAt: Moment): boolean {
    return this.#first?.state === 'leased' && this.#first.sentAt <= chainSentAt;
  }

  /** The claim with which the last group has tried that lock. */
  claimOf(name: string): Claim | undefined {
    return this.#group?.claims.find((claim) => claim.name === name);
  }

  /** For the end of the call: abandons the tries that it has not read, and releases the leases that it does not return. */
  end(leases: readonly HeldLease[]): void {
    this.#group?.abandon();
    for (const lease of leases) {
      lease.onLost(undefined);
      // The chain of the next call would overtake releases that wait in line, and be refused.
      if (this.#startsWithChain) this.#session.background.add(lease.releaseUnused());
      else lease.releaseUnusedInLine();
    }
  }
}
