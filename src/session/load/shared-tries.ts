/**
 * Lets the callers that try the same lock share requests. While one request is in flight, further callers wait. Then
 * one of them asks, and its refusal counts for all that were waiting at that moment. A later caller needs a later
 * request, since the lock may have come free before its call.
 */

import { Context } from '../../base/context.js';
import { clock, type Moment, now } from '../../base/time/clock.js';
import type { Attempt } from '../../store.js';
import { stallAfter } from '../stall.js';
import type { Caller } from './admission.js';

/** The request of a caller that does not wait for the lock. */
interface TryRequest {
  readonly name: string;
  readonly limit: number;
  readonly ttl: number;
  readonly sentAt: Moment;
}

interface Try {
  readonly request: TryRequest;
  readonly caller: Caller;
  send(): Promise<Attempt>;
}

interface WaitingTry extends Try {
  resolve(answer: Attempt | Promise<Attempt>): void;
  reject(error: unknown): void;
}

/** The tries of one store, by name and limit. An object, since a long-lived Map that changes with each try is slow. */
type Locks = Record<string, Tries>;

/** The tries on one lock with one limit. Exists while a request is in flight. */
class Tries {
  readonly #locks: Locks;
  readonly #key: string;
  /** The callers that wait for a shared answer, oldest first. Undefined until a second caller joins. */
  #waiting: Set<WaitingTry> | undefined;
  /** Counts the rounds of requests. Only the latest round starts the next one. */
  #round = 0;
  #stall: unknown;

  constructor(locks: Locks, key: string) {
    this.#locks = locks;
    this.#key = key;
  }

  /** Sends the request of `own`. `others` share its refusal, and also its error unless its caller has given up. */
  ask(own: Try, others?: readonly WaitingTry[]): Promise<Attempt> {
    const round = this.#round;
    const answer = own.send();
    answer.then(
      (attempt) => {
        if (!attempt.granted) this.#answer(others, (other) => other.resolve(attempt));
        if (round !== this.#round) return;
        this.#startRound(this.#waiting && attempt.granted ? roomBeside(own) : 1);
      },
      (error) => {
        if (own.caller.isWaiting()) this.#answer(others, (other) => other.reject(error));
        if (round === this.#round) this.#startRound(1);
      },
    );
    return answer;
  }

  join({ request, caller, send }: Try): Promise<Attempt> {
    const context = new Context('dlock.Try');
    return new Promise((resolve, reject) => {
      this.#waiting ??= new Set();
      const sendLater = () => context.runInAsyncScope(send);
      this.#waiting.add({ request, caller, send: sendLater, resolve, reject });
      this.#watchForStall(caller);
    });
  }

  /** @param room how many callers may ask. 0: a lease of this process keeps all of them out. */
  #startRound(room: number): void {
    this.#round += 1;
    if (this.#stall !== undefined) clock.clearTimer(this.#stall);
    this.#stall = undefined;
    const waiting = this.#waiting && [...this.#waiting].filter(({ caller }) => caller.isWaiting());
    if (!waiting?.length || room === 0) {
      delete this.#locks[this.#key];
      this.#answer(waiting, (each) => each.resolve({ granted: false }));
      return;
    }
    // The newest callers ask, since they have the most time left for the answer.
    const askers = waiting.splice(-room);
    this.#waiting = new Set(waiting);
    for (const asker of askers) asker.resolve(this.ask(asker, waiting));
    if (waiting[0]) this.#watchForStall(waiting[0].caller);
  }

  /** Calls `answer` for each of `tries`, except for those that already have an answer or a request of their own. */
  #answer(tries: readonly WaitingTry[] | undefined, answer: (each: WaitingTry) => void): void {
    for (const each of tries ?? []) if (this.#waiting?.delete(each)) answer(each);
  }

  /** If the request in flight stalls, one of the waiting callers sends its own. */
  #watchForStall({ timeout }: Caller): void {
    this.#stall ??= clock.setTimer(() => this.#startRound(1), stallAfter(timeout), 'idle');
  }
}

/**
 * How many more callers may ask for a lock that was just granted. If the grant may not become a lease, because it came
 * late or its caller has left, one caller asks again.
 */
function roomBeside({ request, caller }: Try): number {
  const isLease = caller.isWaiting() && now() < request.sentAt + request.ttl / 2;
  return isLease ? request.limit - 1 : 1;
}

export class SharedTries {
  readonly #locks: Locks = Object.create(null);

  /** Resolves to the answer to `send`, or to the refusal of another caller's request. `send` must not throw. */
  share(own: Try): Promise<Attempt> {
    const { name, limit } = own.request;
    // No name begins with a single NUL.
    const key = limit === 1 ? name : `\0${limit} ${name}`;
    const inFlight = this.#locks[key];
    if (inFlight) return inFlight.join(own);
    this.#locks[key] = new Tries(this.#locks, key);
    return this.#locks[key].ask(own);
  }
}
