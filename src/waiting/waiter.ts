/**
 * A caller that waits for a lock. Its `wait` does not run while the machine sleeps, and ignores changes of the system
 * time. If `wait` is over when a paused process resumes, a call that had found the lock held reports it as held.
 */

import { onAbort } from '../base/abort.js';
import type { Linked } from '../base/line.js';
import { Alarm } from '../base/time/alarm.js';
import { clock, type Moment, now, oneLoopIteration } from '../base/time/clock.js';
import type { Claim } from '../claim/claim.js';
import { HeldLease } from '../lease/lease.js';
import type { ResolvedOptions } from '../lease/options.js';
import { withdrawn } from '../session/load/admission.js';
import type { Lock } from '../session/session.js';
import type { Attempt } from '../store.js';

/**
 * How long before the end of a wait the store is asked for the last time, at most, in milliseconds. Other libraries
 * free locks without notifying anybody, and a lock that has become free must not be reported as held.
 */
const finalAskMargin = 250;
/** If the time limit of a request ends this many milliseconds too late, the process was paused. */
const shortestPause = 100;

/** Whether a request that was made at `start` has failed so long after its time limit that the process was paused. */
export function wasPausedSince(start: Moment, { timeout }: ResolvedOptions): boolean {
  return now() - start > timeout + shortestPause;
}

/**
 * - `held`: the lock was certainly held, by anybody.
 * - `inDoubt`: the store has refused it, but maybe only because of a suspect.
 */
export type Refused = 'held' | 'inDoubt';

/** The local queue, as a waiter knows it. */
interface Queue {
  /** The waiter's whole `wait` has passed. The queue must end the wait, or prolong it. */
  timedOut(waiter: Waiter): void;
  /** The wait has ended, with any outcome. */
  ended(waiter: Waiter): void;
}

export class Waiter implements Linked<Waiter> {
  previous: Waiter | undefined;
  next: Waiter | undefined;
  readonly options: ResolvedOptions;
  /** When the wait began. */
  readonly since = now();
  /** When the store is asked for this caller for the last time, by the monotonic clock. */
  readonly finalAsk: number;
  readonly #result = Promise.withResolvers<HeldLease | Refused>();
  /**
   * The lease, or what was known of the lock when `wait` ran out. Rejects with the reason of `signal`, with the error of
   * an attempt, or with a StoreError if the store had not answered for this caller by then.
   */
  readonly outcome = this.#result.promise;
  readonly lock: Lock;
  /** The claim that has last asked for this caller. */
  claim: Claim | undefined;
  /** The outcome of that attempt. The claim may have asked for the next caller since. */
  lastAnswer: Promise<Attempt> | undefined;
  readonly #queue: Queue;
  readonly #waitEnd: Alarm;
  readonly #stopListening: (() => void) | undefined;
  /** Until when the wait may be prolonged for a login of the store, by the monotonic clock. */
  readonly #loginEnd: number;
  #hadLastChance = false;
  #isOver = false;
  /** Whether an attempt has failed because the process was paused, and the store has not answered promptly since. */
  #wasPaused = false;

  constructor(lock: Lock, options: ResolvedOptions, queue: Queue) {
    const { wait, signal } = options;
    this.lock = lock;
    this.options = options;
    this.#queue = queue;
    this.finalAsk = clock.monotonic() + wait - Math.min(wait / 4, finalAskMargin);
    this.#loginEnd = lock.session.expectLogin();
    this.#waitEnd = new Alarm(() => queue.timedOut(this), 'awaited');
    this.#waitEnd.setIn(wait);
    this.#stopListening = signal && onAbort(signal, () => this.reject(signal.reason));
  }

  /** Runs `work` in the async context of the caller, by which a store may choose its database. */
  inContext<T>(work: () => T): T {
    return this.#waitEnd.runInAsyncScope(work);
  }

  /**
   * Makes one attempt, in the async context of the caller. Once sent, it goes on even if the caller stops waiting.
   *
   * Resolves to undefined if the process seems to have been paused during the attempt, so that it timed out or its
   * grant has already expired. The caller then has to ask again. If that happens twice in a row, the store is too slow,
   * and the outcome stands.
   */
  async ask(claim: Claim, patience?: number): Promise<Attempt | undefined> {
    const { options } = this;
    const start = now();
    this.claim = claim;
    try {
      const how = { patience, isWanted: () => !this.#isOver };
      this.lastAnswer = this.inContext(() => claim.ask(how, options));
      const answer = await this.lastAnswer;
      if (now() - start < options.ttl / 2) this.#wasPaused = false;
      if (!answer.granted || claim.remaining > 0 || this.#wasPaused) return answer;
      claim.abandon();
    } catch (error) {
      if (!wasPausedSince(start, options) || this.#wasPaused || error === withdrawn) throw error;
    }
    this.#wasPaused = true;
    return undefined;
  }

  /**
   * Prolongs the wait a little, or returns false if it must end. The wait goes on while the store may be logging in,
   * and then for one more iteration of the event loop: after the loop was blocked, an answer may be waiting to be read.
   */
  prolong(): boolean {
    if (this.#hadLastChance) return false;
    this.#hadLastChance = clock.monotonic() >= this.#loginEnd;
    this.#waitEnd.setIn(this.#hadLastChance ? oneLoopIteration : 20);
    return true;
  }

  /** Ends the wait with a lease on the grant of `claim`. Returns false if the wait had ended before. */
  take(claim: Claim): boolean {
    return this.#end(() => {
      try {
        this.#result.resolve(this.inContext(() => HeldLease.take(claim, this.options, this.since)));
      } catch (error) {
        this.#result.reject(error);
      }
    });
  }

  giveUp(known: Refused): void {
    this.#end(() => this.#result.resolve(known));
  }

  reject(error: unknown): void {
    this.#end(() => this.#result.reject(error));
  }

  #end(settle: () => void): boolean {
    if (this.#isOver) return false;
    this.#isOver = true;
    this.#waitEnd.cancel();
    this.#stopListening?.();
    this.#queue.ended(this);
    settle();
    return true;
  }
}
