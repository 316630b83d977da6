/**
 * One store of a quorum: limits the time of its answers, and releases the votes that failed or late requests leave in
 * that store.
 *
 * A token may ask for a lock several times, and a release or an extension changes whatever its token holds when it
 * arrives. So no vote counts while an earlier request of its token may still remove or shorten it.
 *
 * If the reply to a release is lost, the member repeats that release in the background. If the members' answers
 * decide nothing, the quorum throws, and the core also repeats the release.
 */

import { defaults } from '../../base/arguments/defaults.js';
import type { Keep } from '../../base/keep.js';
import { PendingRequests } from '../../base/pending.js';
import { releaseUntilFree } from '../../base/release-until-free.js';
import { clock } from '../../base/time/clock.js';
import { within } from '../../base/time/time-limit.js';
import { doneToken } from '../../base/token-format.js';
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

  /** Rejects at once if an earlier request of the same token could undo or shorten this acquire. */
  async acquire(request: VoteRequest, timeLimit: number): Promise<Attempt> {
    const vote = this.#votes.findOrAdd(request);
    if (!isCertain(vote, request.ttl)) throw stillGivingBack();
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
   * Extends the lease at this member. Rejects despite a success if an earlier request may still shorten the lease, and
   * at once while the vote is being given back, as after a lost round.
   */
  async extend(
    request: VoteRequest,
    timeLimit: number,
    owner?: LeaseOwner,
    keep?: Keep,
  ): Promise<boolean> {
    const { ttl } = request;
    const vote = this.#votes.findOrAdd(request);
    vote.lastExtension = { ttl, keep, start: clock.monotonic() };
    if (vote.givingBack) throw stillGivingBack();
    const counts = isCertain(vote, ttl);
    const isHeld = await this.#within(timeLimit, this.#extend(vote, ttl, owner, keep));
    if (isHeld && !counts) throw new Error('an earlier extension may still shorten its life');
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
    vote.isHandedOver = false;
    const isAfterAcquires = vote.acquires.isOver;
    const answer = this.#within(timeLimit, this.#release(vote));
    const settle = () => (isAfterAcquires ? this.#forget(vote) : this.#giveBack(vote));
    vote.givingBack ??= answer.then(settle, () => this.#giveBack(vote));
    return answer;
  }

  /**
   * Releases a vote that the member has granted to the token, or may still grant. Otherwise it sends nothing. All
   * processes mark a finished period with the same token, so a mark stays: the release could remove another's.
   */
  async undoAcquire(name: string, token: string, timeLimit: number): Promise<void> {
    if (token === doneToken) return;
    if (this.#votes.find(name, token)) await this.release(name, token, timeLimit);
  }

  /** Ends the background releases of the token. The next holder may count this member's vote, and cannot know of them. */
  handOver(name: string, token: string): void {
    const vote = this.#votes.find(name, token);
    if (vote) vote.isHandedOver = true;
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
    // Most answers are refusals. Forget a refused vote, unless an acquire has failed.
    if (!answer.granted && vote.acquires.isAnswered) this.#votes.forget(vote);
    return answer;
  }

  #extend(vote: Vote, ttl: number, owner?: LeaseOwner, keep?: Keep): Promise<boolean> {
    return this.#change(vote, ttl, this.#store.extend(vote, ttl, owner, keep));
  }

  #release(vote: Vote): Promise<boolean> {
    return this.#change(vote, 0, this.#store.release(vote));
  }

  #change(vote: Vote, ttl: number, request: Promise<boolean>): Promise<boolean> {
    vote.changes.add(ttl, new PendingRequests(this.#timeout).add(request));
    return request;
  }

  /**
   * Repeats the release until the vote is certainly gone. A member in trouble should get few requests, so its
   * background releases are sent one at a time, and after a failure none is sent for half of the next pause.
   */
  async #giveBack(vote: Vote): Promise<void> {
    const { acquires, ttl } = vote;
    const release = async (pause: number) => {
      if (vote.isHandedOver) return;
      if (clock.monotonic() < this.#quietUntil) throw new Error('the member is in trouble');
      this.#quietUntil = clock.monotonic() + pause / 2;
      await this.#within(pause, this.#release(vote));
      this.#quietUntil = 0;
    };
    await releaseUntilFree({ acquires, ttl, longestPause: this.#timeout, release });
    this.#forget(vote);
  }

  /** Called when the member sends no further release for the vote. */
  #forget(vote: Vote): void {
    vote.givingBack = undefined;
    vote.lastExtension = undefined;
    this.#votes.forget(vote);
  }

  /** Limits the wait for an answer. This timer does not keep the process alive, since the core's own timer does. */
  #within<T>(timeLimit: number, answer: Promise<T>): Promise<T> {
    return within(Math.min(timeLimit, this.#timeout), 'no answer', answer, 'idle');
  }
}

/**
 * Whether no earlier request of this process can end the vote in less than `ttl`. For example, a majority confirms an
 * extension to 1 second, while the request to this member is delayed. If that request arrives after the next extension,
 * to 60 seconds, the vote lasts for only 1 second.
 */
function isCertain(vote: Vote, ttl: number): boolean {
  return !vote.givingBack && vote.changes.certainLife(ttl) === ttl;
}

function stillGivingBack(): BusyError {
  return new BusyError('it has yet to give back what it granted before');
}
