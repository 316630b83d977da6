/** Sends the requests of a claim, and keeps track of what they may have left in the store. Only the claim and its clean-up see it. */
import { PendingExtensions, PendingRequests } from '../base/pending.js';
import { type Moment, now, type TimerKind } from '../base/time/clock.js';
import { newToken, tokenAfter } from '../base/token.js';
import type { Caller } from '../session/load/admission.js';
import type { Lock, Session } from '../session/session.js';
import { stallAfter } from '../session/stall.js';
import type { Attempt, ChainedAcquire, LeaseOwner, PreviousAttempt } from '../store.js';
import { booleanFrom, checkedAttempt, checkedBoolean } from './answers.js';
import { type AttemptOptions, attempt } from './attempt.js';
import { type Requester, type RequestOptions, request } from './request.js';

export interface Terms {
  readonly ttl: number;
  readonly timeout: number;
  /** How many leases may hold the lock at once. */
  readonly limit: number;
}

/** The token of a lease that another process has handed over. */
export interface Adopted {
  readonly token: string;
  readonly fence: number | undefined;
  readonly extensions: PendingExtensions;
}

export interface ExtendOptions extends Pick<RequestOptions, 'timeout' | 'signal'> {
  readonly owner?: LeaseOwner | undefined;
  /** The fence of the ticket, for an adoption. */
  readonly fence?: number | undefined;
}

export class TokenRequests implements Requester {
  readonly session: Session;
  readonly name: string;
  readonly timeout: number;
  readonly acquires: PendingRequests;
  /** The extensions whose outcome is unknown. */
  readonly extensions: PendingExtensions;
  /** Changes only if a quorum has released it during an attempt. */
  token: string;
  fence: number | undefined;

  // The last attempt. A claim with a place makes several, possibly for callers with different terms.
  ttl: number;
  limit: number;
  /** When its first acquire was sent; NaN before. */
  sentAt: Moment = NaN;
  lastSentAt: Moment = NaN;
  /** Also set by an answer that comes after the attempt has timed out or been aborted. */
  lastAnswer: 'grant' | 'refusal' | undefined;

  /** The longest ttl that an acquire or an extension has asked for, in milliseconds. */
  longestTtl = 0;
  /** The same for a place in the store's queue, or a reservation. */
  longestPatience = 0;
  #mayHavePlace = false;
  #hasFailed = false;
  /** Whether the store has answered a release that no acquire can have come after, or has dropped the token by now. */
  #isFree = false;

  constructor({ session, name }: Lock, { ttl, timeout, limit }: Terms, adopted?: Adopted) {
    this.session = session;
    this.name = name;
    this.timeout = timeout;
    this.ttl = ttl;
    this.limit = limit;
    this.token = adopted?.token ?? newToken();
    this.fence = adopted?.fence;
    this.acquires = new PendingRequests(timeout);
    this.extensions = adopted?.extensions ?? new PendingExtensions(timeout);
  }

  get isSent(): boolean {
    return !Number.isNaN(this.sentAt);
  }

  /** In how many milliseconds the last attempt counts as stalled. NaN if it was not sent. */
  get stallsIn(): number {
    return this.sentAt + stallAfter(this.timeout) - now();
  }

  /** For how many milliseconds the lock may stay taken, if an extension that has failed is still carried out. */
  get longestLife(): number {
    return this.longestTtl + this.timeout;
  }

  /** Whether a request has failed, timed out or been aborted, even if its repetition has succeeded. */
  get hasFailed(): boolean {
    return this.#hasFailed || this.acquires.hasFailed;
  }

  noteFailure(): void {
    this.#hasFailed = true;
  }

  /** Whether the store may have given the token the lock or a place, or may still do so. */
  get mayHaveHeld(): boolean {
    return this.lastAnswer === 'grant' || this.#mayHavePlace || !this.acquires.isAnswered;
  }

  get needsRelease(): boolean {
    return !this.#isFree && this.mayHaveHeld;
  }

  noteFree(): void {
    this.#isFree = true;
  }

  /** A release is about to reserve the lock for the token. */
  expectReservation(patience: number): void {
    this.#mayHavePlace = true;
    this.longestPatience = patience;
  }

  attempt({ ttl, limit }: Terms, how: AttemptOptions): Promise<Attempt> {
    this.ttl = ttl;
    this.limit = limit;
    this.sentAt = NaN;
    this.lastAnswer = undefined;
    // Pass on only these two. With all of `how`, an acquire that hangs would keep the caller's signal and its wait alive.
    const { patience, previous } = how;
    return attempt(this, () => this.#sendAcquire(patience, previous), how);
  }

  #sendAcquire(patience?: number, previous?: PreviousAttempt): Promise<Attempt> {
    this.lastSentAt = now();
    if (!this.isSent) this.sentAt = this.lastSentAt;
    this.longestTtl = Math.max(this.longestTtl, this.ttl);
    this.longestPatience = Math.max(this.longestPatience, patience ?? 0);
    this.#isFree = false;
    const answer = this.#acquire(patience, previous);
    this.acquires.add(answer);
    return answer;
  }

  async #acquire(patience?: number, previous?: PreviousAttempt): Promise<Attempt> {
    const { name, token, ttl, limit } = this;
    const { store } = this.session;
    let reply: Attempt;
    try {
      if (previous)
        reply = await (store.acquire as ChainedAcquire)(name, token, ttl, patience, previous);
      else if (limit === 1 || !store.acquireShared)
        reply = await store.acquire(name, token, ttl, patience);
      else reply = await store.acquireShared(name, token, ttl, limit, patience);
    } catch (error) {
      this.token = tokenAfter(error, token);
      throw error;
    }
    this.token = tokenAfter(reply, token);
    const answer = checkedAttempt(reply);
    this.lastAnswer = answer.granted ? 'grant' : 'refusal';
    if (answer.granted) this.fence = answer.fence;
    else this.#mayHavePlace ||= answer.placeFor !== undefined;
    return answer;
  }

  /** For an adopted token, the first extension takes the place of an attempt. */
  async adopt(ttl: number, options: ExtendOptions): Promise<boolean> {
    this.sentAt = now();
    const isHeld = await this.extend(ttl, options);
    this.lastAnswer = isHeld ? 'grant' : 'refusal';
    return isHeld;
  }

  extend(ttl: number, options: ExtendOptions): Promise<boolean> {
    const { name, token, limit } = this;
    const { store } = this.session;
    const { owner, fence } = options;
    this.longestTtl = Math.max(this.longestTtl, ttl);
    return this.#extend(ttl, options, () => store.extend(name, token, ttl, limit, owner, fence));
  }

  /** Lets the lock expire in `ms` milliseconds. On a store without `releaseAfter`, it may stay taken for longer. */
  releaseAfter(ms: number, timeout: number): Promise<boolean> {
    const { name, token, limit } = this;
    const { store } = this.session;
    const method = store.releaseAfter ?? store.extend;
    return this.#extend(ms, { timeout }, () => method.call(store, name, token, ms, limit));
  }

  async #extend(ttl: number, options: RequestOptions, send: () => Promise<boolean>) {
    const answer = booleanFrom(send);
    try {
      return await request(this, 'extend', () => answer, options);
    } catch (error) {
      // The client may still send the extension after our time limit. So it stays pending until the client's own
      // promise settles.
      this.extensions.add(answer, ttl);
      throw error;
    }
  }

  release(heir?: string): Promise<boolean> {
    return request(this, 'release', () => this.#sendRelease(heir));
  }

  /** A release that leaves room for renewals, since it may hang as the attempt did, on a locked row for instance. */
  releaseWhenAdmitted(timer: TimerKind): Promise<boolean> {
    const send = (caller: Caller) =>
      this.session.admission.enter('cleanUp', caller, () => this.#sendRelease());
    return request(this, 'release', send, { timer });
  }

  async #sendRelease(heir?: string): Promise<boolean> {
    const isLast = this.acquires.isOver;
    const wasHeld = checkedBoolean(await this.session.store.release(this.name, this.token, heir));
    this.#isFree ||= isLast;
    return wasHeld;
  }
}
