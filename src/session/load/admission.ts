/**
 * Limits how many attempts a store has in flight. The others wait here, and not in the store's client: so the renewals and
 * releases of leases, which skip this line, find a free connection, and an attempt whose caller has given up is never sent.
 */

import { Context } from '../../base/context.js';
import { internalsOf } from '../../base/internals.js';
import { Line, type Linked } from '../../base/line.js';
import { clock, type Moment, now, oneLoopIteration, pause } from '../../base/time/clock.js';
import type { LockStore } from '../../store.js';
import { LineLimit } from './line-limit.js';

/** The caller of a request. */
export interface Caller {
  /** When the caller began to wait for the answer, by the monotonic clock. */
  readonly start: number;
  /** For how many milliseconds the caller waits for the answer. */
  readonly timeout: number;
  /** False once the caller has an answer, has timed out, or has given up. */
  isWaiting(): boolean;
}

/** A request has left the line without reaching the store. */
export class NotSent extends Error {}

/** The outcome of a request whose caller no longer waits. It is not a failure of the store. */
export const withdrawn = new NotSent('the caller has given up');

/**
 * After this share of its `timeout`, a request that is still in line fails if others wait behind it. Otherwise an
 * overloaded store would get only requests that are about to time out, and none would succeed.
 */
const shareOfTimeout = 0.75;

/**
 * After how many milliseconds a request is written off, and no longer counts as in flight. A store ends a request about a second after its
 * `timeout`, so a request that takes much longer may never end.
 */
const writtenOffAfter = (timeout: number) => timeout + 1_500;

/**
 * A client keeps each such request in memory. If it has ended no request while this many were written off, its server
 * is frozen. From then on, it gets only one further request in each `writtenOffAfter`.
 *
 * A cluster gets many more. If one node is frozen, its requests may far outnumber those that the others would answer.
 */
const mostWrittenOff = (store: LockStore) => (internalsOf(store).isSharded ? 3_000 : 100);

/**
 * How many attempts in a row may pass a background release. After an outage, each attempt that has failed needs such a
 * release. If these all went first, new attempts would fail for as long again.
 */
const attemptsPerCleanUp = 4;

/** While requests wait, the store's limit is read this often, in milliseconds, since the store may raise it. */
const recheckAfter = 50;

interface Entry extends Linked<Entry> {
  readonly caller: Caller;
  /** @param isPiggybacked whether the request takes no room, since it shares the batch of another. */
  send(isPiggybacked?: boolean): void;
  reject(error: NotSent): void;
}

export class Admission {
  readonly #store: LockStore;
  /** When each request in flight was sent, oldest first. */
  readonly #inFlight: number[] = [];
  readonly #lines: Record<Kind, Line<Entry>> = {
    repetition: new Line(),
    attempt: new Line(),
    cleanUp: new Line(),
  };
  readonly #lineLimit = new LineLimit();
  #turningAway: Promise<never> | undefined;
  /** How many more attempts may pass a background release. */
  #mayPass = 0;
  /** When the last caller in line gives up, at the latest. */
  #awaitedUntil = -Infinity;
  #recheck: unknown;
  /** Whether the last request ended with an answer. This tells an overload from an outage. */
  #isAnswering = true;
  #answeredAt: Moment = -Infinity;
  /** How many requests were written off since the client has ended one. */
  #writtenOff = 0;
  /** The requests that were sent before this time are written off. By the monotonic clock. */
  #writtenOffBefore = -Infinity;
  /** When the last request was written off, by the monotonic clock. */
  #writtenOffAt = -Infinity;

  constructor(store: LockStore) {
    this.#store = store;
  }

  /**
   * Calls `send` when the store has room, in the async context of this call. `send` must not throw.
   *
   * @throws NotSent if the caller gives up before that, or has too little time left.
   */
  enter<T>(kind: Kind, caller: Caller, send: () => Promise<T>): Promise<T> {
    if ((this.#store.maxAttemptsInFlight ?? Infinity) === Infinity) return send();
    if (!this.#hasRoom) this.#writeOffOld(caller.timeout);
    this.#sendNext();
    if (this.#hasRoom) return this.#send(send);
    const line = this.#lines[kind];
    // Behind a frozen server, nothing else removes the callers that have given up.
    while (line.first?.caller.isWaiting() === false) line.shift()?.reject(withdrawn);
    if (kind === 'attempt' && !this.#lineLimit.admits(line.length, caller.timeout))
      return this.#turnAway();
    this.#awaitedUntil = Math.max(this.#awaitedUntil, caller.start + caller.timeout);
    this.#recheckSoon();
    const context = new Context('dlock.Admission');
    return new Promise((resolve, reject) => {
      const sendLater = (isPiggybacked = false) =>
        resolve(context.runInAsyncScope(isPiggybacked ? send : () => this.#send(send)));
      line.push({ caller, send: sendLater, reject });
    });
  }

  /**
   * How many attempts may be sent together. They must not wait in line, where their time limits would run, and they
   * leave room for one attempt on another lock, in case they all hang. If a store names no limit, nothing is known of
   * its client, which may queue them. A batch is one request, so it needs only the room for one.
   *
   * @param most how many attempts may then be in flight, including those of other callers.
   */
  spare(most: number): number {
    if (this.#batchSize > 1) return this.#hasRoom ? most - this.#inFlight.length : 0;
    const { maxAttemptsInFlight: limit = Infinity } = this.#store;
    return limit === Infinity ? 0 : Math.min(most, limit - 1) - this.#inFlight.length;
  }

  /** When the store last answered a request that needed admission. */
  get answeredAt(): Moment {
    return this.#answeredAt;
  }

  get #batchSize(): number {
    return internalsOf(this.#store).mostTogether?.batchSize ?? 1;
  }

  get #hasRoom(): boolean {
    return this.#inFlight.length === 0 || this.#inFlight.length < this.#limit;
  }

  get #limit(): number {
    const piggybacked = internalsOf(this.#store).piggybackedAttempts?.(this.#writtenOffBefore) ?? 0;
    return (this.#store.maxAttemptsInFlight || 1) + piggybacked;
  }

  /**
   * Fails only after a turn of the event loop, or a caller that retries at once would block the process. The callers of
   * one turn share the error, since its stack is costly.
   */
  #turnAway(): Promise<never> {
    this.#turningAway ??= pause(oneLoopIteration).then(() => {
      this.#turningAway = undefined;
      throw this.#notSent('while too many others are waiting');
    });
    return this.#turningAway;
  }

  #send<T>(send: () => Promise<T>): Promise<T> {
    const sentAt = clock.monotonic();
    this.#inFlight.push(sentAt);
    const answer = send();
    answer.then(
      () => this.#ended(sentAt, true),
      () => this.#ended(sentAt, false),
    );
    return answer;
  }

  #ended(sentAt: number, isAnswered: boolean): void {
    this.#writtenOff = 0;
    this.#makeRoom(sentAt, isAnswered);
  }

  #makeRoom(sentAt: number, isAnswered: boolean): void {
    const index = this.#inFlight.indexOf(sentAt);
    if (index === 0) this.#inFlight.shift();
    else if (index > 0) this.#inFlight.splice(index, 1);
    this.#isAnswering = isAnswered;
    if (isAnswered) this.#answeredAt = now();
    this.#sendNext();
  }

  #writeOffOld(timeout: number): void {
    const oldest = clock.monotonic() - writtenOffAfter(timeout);
    while ((this.#inFlight[0] ?? Infinity) < oldest) {
      const isFrozen = this.#writtenOff >= mostWrittenOff(this.#store);
      if (isFrozen && this.#writtenOffAt >= oldest) return;
      this.#writtenOffBefore = Math.max(this.#writtenOffBefore, oldest);
      // A batch counts once, with the write-off that frees its room.
      if (this.#inFlight.length <= this.#limit) {
        this.#writtenOff += 1;
        this.#writtenOffAt = clock.monotonic();
      }
      this.#makeRoom(Number(this.#inFlight[0]), false);
    }
  }

  #recheckSoon(): void {
    if (this.#recheck !== undefined) return;
    const recheck = () => {
      this.#recheck = undefined;
      this.#sendNext();
      if (this.#nextKind && clock.monotonic() < this.#awaitedUntil) this.#recheckSoon();
    };
    this.#recheck = clock.setTimer(recheck, recheckAfter, 'idle');
  }

  /** The line from which the next request is sent. Undefined if all lines are empty. */
  get #nextKind(): Kind | undefined {
    const { repetition, attempt, cleanUp } = this.#lines;
    if (repetition.first) return 'repetition';
    if (cleanUp.first && !(attempt.first && this.#mayPass > 0)) return 'cleanUp';
    return attempt.first && 'attempt';
  }

  #sendNext(): void {
    for (let kind = this.#nextKind; kind && this.#hasRoom; kind = this.#nextKind)
      this.#sendFirst(kind);
  }

  #sendFirst(kind: Kind): void {
    const line = this.#lines[kind];
    const entry = line.shift() as Entry;
    const { caller } = entry;
    const waited = Math.round(clock.monotonic() - caller.start);
    if (kind === 'attempt') this.#lineLimit.left(line.length);
    if (!caller.isWaiting()) entry.reject(withdrawn);
    else if (line.first && waited > caller.timeout * shareOfTimeout) {
      entry.reject(this.#notSent(`within ${waited} ms`));
    } else {
      if (kind === 'attempt') this.#mayPass -= 1;
      entry.send();
      if (kind === 'cleanUp') this.#mayPass = attemptsPerCleanUp * (1 + this.#piggybackCleanUps());
    }
  }

  /**
   * A batch of attempts that fails, or whose callers have left, needs a release for each of them. One at a time, these
   * would keep the locks orphaned for seconds. So the waiting releases join the one that has just been sent.
   *
   * @returns how many have joined.
   */
  #piggybackCleanUps(): number {
    const line = this.#lines.cleanUp;
    let joined = 0;
    while (line.first && joined < this.#batchSize - 1) {
      const entry = line.shift() as Entry;
      joined += 1;
      if (entry.caller.isWaiting()) entry.send(true);
      else entry.reject(withdrawn);
    }
    return joined;
  }

  #notSent(when: string): NotSent {
    const why = this.#isAnswering ? 'the store is overloaded' : 'earlier requests have failed';
    return new NotSent(`not sent ${when}: ${why}`);
  }
}

/**
 * - `attempt`: the first request for a lock.
 * - `repetition`: that request again, after a failure or after the release of suspects. It goes first, since its time is running.
 * - `cleanUp`: a release in the background, for which no caller waits.
 */
export type Kind = 'attempt' | 'repetition' | 'cleanUp';
