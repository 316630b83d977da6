/**
 * One store of a quorum: limits the time of its answers, and releases the votes that failed or late requests leave in
 * that store.
 *
 * A token may ask for a lock several times, and a release removes whatever its token holds when it arrives. So no vote
 * counts while an earlier release of its token may still arrive.
 */

import { defaults } from '../../base/arguments/defaults.js';
import { giveBack } from '../../base/give-back.js';
import type { Keep } from '../../base/keep.js';
import { PendingRequests } from '../../base/pending.js';
import { clock } from '../../base/time/clock.js';
import { within } from '../../base/time/time-limit.js';
import type { Attempt, LeaseOwner, LockStore } from '../../store.js';
import { BusyError } from '../shared/busy.js';
import { CheckedStore } from './checked-store.js';
import { type Vote, type VoteRequest, Votes } from './votes.js';

/** A store in a quorum. A request rejects after `timeLimit` milliseconds, or the store's own `timeout` if shorter. */
export class Member {
  readonly #store: CheckedStore;
  readonly #timeout: number;
  readonly #votes: Votes;
  /** The time before which no background release is sent, by the monotonic clock. */
  #quietUntil = 0;

  constructor(store: LockStore) {
    this.#timeout = store.timeout ?? defaults.timeout;
    this.#store = new CheckedStore(store, this.#timeout);
    this.#votes = new Votes(this.#timeout);
  }

  /**
   * Rejects at once while a release of the same token is in flight, or may still be carried out late: it could undo
   * this acquire.
   */
  async acquire(request: VoteRequest, timeLimit: number): Promise<Attempt> {
    const vote = this.#votes.findOrAdd(request);
    checkNotGivingBack(vote);
    vote.isAbandoned = false;
    return this.#within(timeLimit, this.#acquire(vote, request.ttl));
  }

  /**
   * Cleans up after the quorum's acquire has failed. The core expects a failed acquire to take effect within `timeout`
   * or never, and in an outage may send no release at all. So if this member's request ends later, the member gives the
   * lock back itself, unless the caller has asked again.
   */
  async abandon({ name, token }: VoteRequest, timeout: number): Promise<void> {
    const vote = this.#votes.find(name, token);
    if (!vote) return;
    vote.isAbandoned = true;
    const expectedEnd = clock.monotonic() + timeout;
    await vote.acquires.over();
    const isLeftOver = vote.isAbandoned && vote === this.#votes.find(name, token);
    if (isLeftOver && vote.acquires.end > expectedEnd) vote.givingBack ??= this.#giveBack(vote);
  }

  /**
   * Extends the lease at this member. Rejects despite a success if an earlier extension may still shorten the lease.
   * For example, a majority confirms an extension to 1 second, while the request to this member is delayed. If that
   * request arrives after the next extension, to 60 seconds, the vote lasts for only 1 second.
   *
   * Like `acquire`, it rejects at once while the vote is being given back, as after a lost round.
   */
  async extend(
    request: VoteRequest,
    timeLimit: number,
    owner?: LeaseOwner,
    keep?: Keep,
  ): Promise<boolean> {
    const { ttl } = request;
    const vote = this.#votes.findOrAdd(request);
    // This comes first, since it keeps the sweep from deleting the record of a lease that is still valid.
    vote.lastExtension = { ttl, keep, start: clock.monotonic() };
    checkNotGivingBack(vote);
    const isCertain = vote.extensions.certainLife(ttl) === ttl;
    const isHeld = await this.#within(timeLimit, this.#extend(vote, ttl, owner, keep));
    if (isHeld && !isCertain) throw new Error('an earlier extension may still shorten its life');
    return isHeld;
  }

  /**
   * Acquires the lock at this member, which does not hold it, for a lease that is valid until `end`. The vote lasts
   * until `end` at most. Sends nothing while the vote is being given back; a later release undoes this acquire.
   *
   * A newer extension may overtake this acquire, and then finds nothing to extend. If it has shortened the lease, the
   * vote would outlive the lease. So this repeats the newer extension, unless that began more than `timeout` ago. By
   * then the lease may have been handed over, and the repetition could undo an extension of the new holder. This sends
   * no release either, since it could remove the new holder's vote.
   */
  async regainVote(name: string, token: string, end: number): Promise<void> {
    const vote = this.#votes.find(name, token);
    const extension = vote?.lastExtension;
    if (!vote || !extension || vote.givingBack || vote.acquires.end === Infinity) return;
    const left = Math.min(end, extension.start + extension.ttl) - clock.monotonic();
    if (left < 1) return;
    await this.#acquire(vote, Math.floor(left)).catch(() => {});
    const newest = vote.lastExtension;
    if (!newest || newest === extension || vote.givingBack) return;
    if (clock.monotonic() > newest.start + this.#timeout) return;
    await this.#extend(vote, newest.ttl, undefined, newest.keep);
  }

  /** Repeats the release in the background if it fails, or if an acquire may arrive after it. */
  async release(name: string, token: string, timeLimit: number): Promise<boolean> {
    // The ttl of an unknown vote counts as 0, so a failed release of it is repeated only once.
    const vote = this.#votes.findOrAdd({ name, token, ttl: 0, isShared: false });
    const isAfterAcquires = vote.acquires.isOver;
    const answer = this.#within(timeLimit, this.#release(vote));
    // The first release has already planned when to forget the vote.
    if (vote.givingBack) return answer;
    const settle = () => (isAfterAcquires ? this.#forget(vote) : this.#giveBack(vote));
    vote.givingBack = answer.then(settle, () => this.#giveBack(vote));
    return answer;
  }

  /** Releases a vote that the member has granted to the token, or may still grant. Otherwise it sends nothing. */
  async undoAcquire(name: string, token: string, timeLimit: number): Promise<void> {
    if (this.#votes.find(name, token)) await this.release(name, token, timeLimit);
  }

  watch(name: string, wake: () => void): Promise<AsyncDisposable> {
    return this.#store.watch(name, wake);
  }

  /** Resolves once no release is left to be repeated in the background. */
  async settled(): Promise<void> {
    await Promise.all(this.#votes.all.map(({ givingBack }) => givingBack));
    await this.#store.settled();
  }

  async #acquire(vote: Vote, ttl: number): Promise<Attempt> {
    const request = this.#store.acquire(vote, ttl);
    vote.acquires.add(request);
    const answer = await request;
    // Most answers are refusals. Forget a refused vote, unless an acquire has failed or a request may still arrive.
    const isSettled = vote.acquires.isAnswered && vote.extensions.areOver && !vote.givingBack;
    if (!answer.granted && isSettled) this.#votes.delete(vote);
    return answer;
  }

  #extend(vote: Vote, ttl: number, owner?: LeaseOwner, keep?: Keep): Promise<boolean> {
    const request = this.#store.extend(vote, ttl, owner, keep);
    vote.extensions.add(ttl, new PendingRequests(this.#timeout).add(request));
    return request;
  }

  #release(vote: Vote): Promise<boolean> {
    const request = this.#store.release(vote);
    vote.releases.add(request);
    return request;
  }

  /**
   * Repeats the release until the vote is certainly gone. A member in trouble should get few requests, so its
   * background releases are sent one at a time, and after a failure none is sent for half of the next pause.
   */
  async #giveBack(vote: Vote): Promise<void> {
    const { acquires, ttl } = vote;
    const release = async (pause: number) => {
      if (clock.monotonic() < this.#quietUntil) throw new Error('the member is in trouble');
      this.#quietUntil = clock.monotonic() + pause / 2;
      await this.#within(pause, this.#release(vote));
      this.#quietUntil = 0;
    };
    await giveBack({ acquires, ttl, longestPause: this.#timeout, release });
    await this.#forget(vote);
  }

  /** Deletes the record of a vote once none of its releases can arrive any more. */
  async #forget(vote: Vote): Promise<void> {
    while (!vote.releases.isOver) await vote.releases.over();
    this.#votes.delete(vote);
  }

  /** Limits the wait for an answer. This timer does not keep the process alive, since the core's own timer does. */
  #within<T>(timeLimit: number, answer: Promise<T>): Promise<T> {
    return within(Math.min(timeLimit, this.#timeout), 'no answer', answer, 'idle');
  }
}

function checkNotGivingBack(vote: Vote): void {
  if (vote.givingBack) throw new BusyError('it has yet to give back what it granted before');
}
