/**
 * A claim owns one token, from its first request until the store certainly has nothing for it.
 *
 * | state       | the claim                             | next                                                    |
 * |-------------|---------------------------------------|---------------------------------------------------------|
 * | `idle`      | has sent nothing                      | `asking`; an heir is `queued`, an adoption is `granted` |
 * | `asking`    | awaits the answer to an attempt       | `granted`, `queued` or `abandoned`                      |
 * | `queued`    | has a place in the store's queue      | `asking` or `abandoned`                                 |
 * | `granted`   | has the lock, but no caller has yet   | `leased` by `take`, or `abandoned`                      |
 * | `leased`    | belongs to a lease, which releases it |                                                         |
 * | `abandoned` | is released in the background         |                                                         |
 *
 * A grant becomes a lease only if a caller takes it. Otherwise the claim has one exit, `abandon`: after a refusal or an
 * error, when its caller has left, or when the process gives up its place. Its token then never asks again, and
 * `clean-up.ts` releases what the store may still have for it. A lease gets a clean-up only if its own release is not enough.
 *
 * `ask` makes one *attempt*, which may call `acquire` of the store more than once. The type `Attempt` is the store's answer.
 */

import { Context } from '../base/context.js';
import { publish, publishAbandoned } from '../base/events.js';
import { idlePause, type Moment, now } from '../base/time/clock.js';
import { withdrawn } from '../session/load/admission.js';
import type { Lock, Session } from '../session/session.js';
import type { Attempt } from '../store.js';
import type { Refusal } from './answers.js';
import type { AttemptOptions } from './attempt.js';
import { CleanUp } from './clean-up.js';
import { deadlineOf } from './deadline.js';
import { reportStoreError, tooLate } from './store-errors.js';
import { type Adopted, type ExtendOptions, type Terms, TokenRequests } from './token-requests.js';

type State = 'idle' | 'asking' | 'queued' | 'granted' | 'leased' | 'abandoned';

interface CleanUpOptions {
  /** Makes the claim a suspect, even if none of its requests has failed. */
  readonly isSuspect?: boolean;
  /** Releases a grant without waiting for admission. Only for a number of claims that the client has room for. */
  readonly skipsAdmission?: boolean;
}

export class Claim implements Lock {
  readonly session: Session;
  readonly name: string;
  readonly #requests: Readonly<TokenRequests>;
  #state: State = 'idle';
  /** The async context of the last attempt, by which a store may choose its database. */
  #context: Context | undefined;
  #answer: Promise<Attempt> | undefined;
  #askedAt: Moment = NaN;
  #grantedAt: Moment = NaN;
  /** Whether `releaseAfter` has succeeded, and no acquire can have arrived after it. */
  #isExpirySet = false;
  #cleanUp: CleanUp | undefined;

  constructor(lock: Lock, terms: Terms, adopted?: Adopted) {
    this.session = lock.session;
    this.name = lock.name;
    this.#requests = new TokenRequests(lock, terms, adopted);
  }

  /** A claim for which a release is about to reserve the lock. It is `queued`, although it has not asked yet. */
  static heir(lock: Lock, terms: Terms, patience: number): Claim {
    const claim = new Claim(lock, terms);
    claim.#requests.expectReservation(patience);
    claim.#state = 'queued';
    return claim;
  }

  get state(): State {
    return this.#state;
  }

  get token(): string {
    return this.#requests.token;
  }

  get fence(): number | undefined {
    return this.#requests.fence;
  }

  get limit(): number {
    return this.#requests.limit;
  }

  /** When the last attempt was sent; NaN before. The ttl of its grant counts from then. */
  get sentAt(): Moment {
    return this.#requests.sentAt;
  }

  get isSent(): boolean {
    return this.#requests.isSent;
  }

  /** The outcome of the last attempt, until it is known. */
  get pendingAnswer(): Promise<Attempt> | undefined {
    return this.#answer;
  }

  /** For how many more milliseconds a grant of the last attempt is valid. */
  get remaining(): number {
    return deadlineOf(this.sentAt, this.#requests.ttl) - now();
  }

  /** The longest ttl that an acquire or an extension has asked for, in milliseconds. */
  get longestTtl(): number {
    return this.#requests.longestTtl;
  }

  /** Whether the store may have the lock or a place for the token, or may still give it one. */
  get needsRelease(): boolean {
    return this.#requests.needsRelease;
  }

  /**
   * Makes one attempt. After a grant, the caller must call `take` or `abandon`. After a refusal that leaves the claim
   * `queued`, it must ask again or call `abandon`. After any other outcome, the claim abandons itself.
   *
   * @param terms those of the caller, if the claim was made for an earlier one.
   */
  async ask(how: AttemptOptions = {}, terms: Terms = this.#requests): Promise<Attempt> {
    const wasQueued = this.#state === 'queued';
    this.#state = 'asking';
    this.#context = new Context('dlock.Claim');
    this.#askedAt = now();
    this.#answer = this.#requests.attempt(terms, how);
    try {
      const answer = await this.#answer;
      this.session.retryThrottle.lift();
      if (answer.granted) this.#conclude('granted');
      else this.#refused(answer, how);
      return answer;
    } catch (error) {
      // A withdrawn attempt was never sent, so the next caller can use the place.
      this.#conclude(wasQueued && error === withdrawn ? 'queued' : 'abandoned');
      // `acquireAll` publishes one event for all its chained attempts.
      if (how.signal?.aborted && !how.isProbe && !how.previous)
        publishAbandoned(this, this.#askedAt, 'abort');
      throw error;
    }
  }

  #refused({ placeFor, retryAfter, dlockIsSkipped }: Refusal, how: AttemptOptions): void {
    // While an earlier acquire may still arrive, the token must not ask again.
    const { isAnswered } = this.#requests.acquires;
    const hasPlace = isAnswered && how.patience !== undefined && placeFor !== undefined;
    this.#conclude(hasPlace ? 'queued' : 'abandoned');
    if (!how.isProbe && !dlockIsSkipped)
      publish('refused', this, (time) => ({ retryAfter, latency: time - this.#askedAt }));
  }

  /** Asks whether an adopted token still holds the lock. If it does not, or if this fails, the token is not ours to release. */
  async adopt(ttl: number, options: ExtendOptions): Promise<boolean> {
    this.#askedAt = now();
    const isHeld = await this.#requests.adopt(ttl, options);
    if (isHeld) this.#conclude('granted');
    return isHeld;
  }

  #conclude(state: 'granted' | 'queued' | 'abandoned'): void {
    this.#answer = undefined;
    if (this.#state === 'abandoned') return;
    if (state === 'granted') this.#grantedAt = now();
    if (state === 'abandoned') this.abandon();
    else this.#state = state;
  }

  /**
   * Makes the grant a lease. From now on, only that lease ends the claim.
   *
   * @param wantedAt when the caller began to wait.
   * @throws StoreError if the grant has already expired. The claim is then abandoned.
   */
  take<Lease>(createLease: () => Lease, wantedAt = this.#askedAt): Lease {
    if (this.#state !== 'granted') throw new Error(`A claim that is ${this.#state} has no grant`);
    const { ttl } = this.#requests;
    try {
      if (this.remaining <= 0) throw reportStoreError(this, 'acquire', tooLate(ttl));
      const latency = this.#grantedAt - this.sentAt;
      publish('granted', this, (time) => ({ ttl, waitedFor: time - wantedAt, latency }));
      const lease = createLease();
      this.#state = 'leased';
      return lease;
    } catch (error) {
      this.abandon();
      throw error;
    }
  }

  /**
   * Ends the claim, unless a caller has taken it. What the store has given it is released in the background. An attempt
   * in flight gets its answer first.
   */
  abandon(options: CleanUpOptions = {}): void {
    if (this.#state === 'leased') return;
    const hasExpired = this.#state === 'granted' && this.remaining <= 0;
    this.#state = 'abandoned';
    if (!this.#answer && !this.needsRelease) return;
    const start = () => this.#startCleanUp(hasExpired ? { ...options, isSuspect: true } : options);
    if (this.#context) this.#context.runInAsyncScope(start);
    else start();
  }

  /**
   * Sends a release now, for a lease or an abandoned claim. If that fails, or an acquire may still arrive after it, the
   * clean-up repeats it.
   *
   * @param heir the token of this process's next caller, for which a store with a queue reserves the lock.
   */
  release(heir?: string): Promise<boolean> {
    const answer = this.#requests.release(heir);
    answer.then(
      () => this.needsRelease && this.#startCleanUp(),
      () => this.#startCleanUp({ isSuspect: true }),
    );
    return answer;
  }

  #startCleanUp({ isSuspect, skipsAdmission = false }: CleanUpOptions = {}): void {
    if (!this.#cleanUp) {
      this.#cleanUp = new CleanUp(this.#requests);
      const isLease = this.#state === 'leased';
      const work = isLease
        ? this.#cleanUp.afterLease()
        : this.#cleanUp.afterAbandon(this.#answer, skipsAdmission);
      this.session.background.add(work);
    }
    if (isSuspect) this.#cleanUp.suspect();
  }

  // The remaining methods are for the lease.

  /** For how long the store certainly keeps the lock after it has confirmed an extension to `ttl`. */
  certainLife(ttl: number): number {
    return this.session.store.releaseAfter ? ttl : this.#requests.extensions.certainLife(ttl);
  }

  extend(ttl: number, options: ExtendOptions): Promise<boolean> {
    return this.#requests.extend(ttl, options);
  }

  /** Resolves once the client has no failed extension left in its queue. */
  noExtensionInFlight(): Promise<void> {
    return this.#requests.extensions.noneInFlight();
  }

  /** Lets the lock expire in `ms` milliseconds. Whatever the outcome, call `ensureFree` next. */
  async releaseAfter(ms: number, timeout: number): Promise<boolean> {
    const isLast = this.#requests.acquires.isOver;
    const wasHeld = await this.#requests.releaseAfter(ms, timeout);
    this.#isExpirySet = isLast;
    return wasHeld;
  }

  /** Makes sure in the background that the lock is free, at once or `after` that many milliseconds. */
  ensureFree({ after: ms = 0 } = {}): void {
    const { needsRelease, longestLife, extensions } = this.#requests;
    const { store, background } = this.session;
    const start = () => this.#startCleanUp();
    // No late request can keep the lock for longer than `longestLife`. If it must stay taken anyway, no release is needed.
    if (!needsRelease || ms > longestLife) return;
    if (ms === 0) start();
    // The store may not have the new expiry, or a late request may undo it.
    else if (!this.#isExpirySet || !extensions.isOver) background.add(idlePause(ms).then(start));
    // The store has only `extend`, so it may have kept a later expiry.
    else if (!store.releaseAfter) void background.unlessSettled(ms, start);
  }
}
