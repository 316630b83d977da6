/**
 * A *leftover* is a request that may hold its lock, or may still take it, although no caller has the lease. This file
 * releases it in the background, and decides whether it is a *suspect*: a possible cause of a refusal. `suspects.ts` says
 * what a refused call does about suspects.
 *
 * A leftover is a suspect while it is *unreleased* and `mayCauseRefusal` is true. It is unreleased from any of these
 * events until the store answers a release:
 *
 * - It is given back after a failure, an abort, or a grant that came too late.
 * - One of its releases fails.
 * - Its acquire is granted after it has stalled.
 *
 * Some leftovers are common on a healthy store, and as suspects would slow down the tries beside them: a place in the
 * store's queue, a lock that `acquireAll` discards, or a prompt grant for a caller whose wait has just ended. These
 * count only once a release has failed. A lock with `minHold` or `after` does not count before that time has passed.
 */

import type { PendingRequests } from '../../base/pending.js';
import { releaseUntilFree } from '../../base/release-until-free.js';
import { clock, idlePause, type Moment, now, type TimerKind } from '../../base/time/clock.js';
import type { Session } from '../../session/session.js';
import { stallAfter } from '../../session/stall.js';
import type { Unreleased } from '../../session/suspects.js';
import type { Phase } from '../phase.js';

/** The part of a `LockRequest` that a leftover needs. */
interface Request {
  readonly session: Session;
  readonly name: string;
  readonly timeout: number;
  readonly phase: Phase;
  readonly acquires: PendingRequests;
  readonly sentAt: Moment;
  readonly lastSentAt: Moment;
  readonly hasFailed: boolean;
  readonly longestStay: number;
  releaseWhenAdmitted(timer: TimerKind): Promise<boolean>;
}

export interface GiveBackOptions {
  /** For how many milliseconds the lock must stay taken first. Default: 0. */
  readonly after?: number;
  /**
   * Whether the grant counts as a failure, because it came after the lease's deadline, or was a `slowGrant` in a local
   * queue. Default: false.
   */
  readonly isTooLate?: boolean;
}

export class Leftover implements Unreleased {
  readonly request: Request;
  #wasGrantedTooLate = false;
  #hasReleaseFailed = false;
  #hasStalledGrant = false;

  constructor(request: Request) {
    this.request = request;
  }

  /**
   * An acquire in flight counts only once its answer is overdue. On a healthy store, an aborted try would otherwise make
   * the tries beside it take longer, so that they miss their own deadlines and become suspects, too.
   */
  get mayCauseRefusal(): boolean {
    const { phase, lastSentAt, timeout } = this.request;
    switch (phase) {
      case 'refused':
        return false;
      case 'asking':
        // A failed release proves nothing here, since the release line also rejects after the failure of another lock.
        return this.#hasStalled;
      case 'askingAgain':
        // A try often ends during its second acquire, if its time limit allows only two round trips.
        return this.#hasReleaseFailed || now() >= lastSentAt + timeout;
      default:
        return true;
    }
  }

  get #hasStalled(): boolean {
    return now() >= this.request.sentAt + stallAfter(this.request.timeout);
  }

  get #hasFailed(): boolean {
    return this.request.hasFailed || this.#wasGrantedTooLate;
  }

  /**
   * Releases the lock in the background, until it is certainly free or has expired. A lease may be given back twice: at
   * the end of its `maxHold`, and by its release.
   */
  giveBack({ after = 0, isTooLate = false }: GiveBackOptions): void {
    this.#wasGrantedTooLate ||= isTooLate;
    this.request.session.background.add(this.#giveBack(after));
  }

  async #giveBack(after: number): Promise<void> {
    if (after > 0) await idlePause(after);
    const { session, acquires, timeout, longestStay: ttl } = this.request;
    if (this.#hasFailed) this.request.session.suspects.add(this);
    // A release in flight keeps the process alive, so that a short script frees its lock. That ends once the releases
    // have failed for a `timeout`. Otherwise the overlapping releases of several locks could keep it alive for a ttl.
    const awaitedUntil = clock.monotonic() + timeout;
    let timer: TimerKind = 'awaited';
    const release = () => {
      const answer = session.releaseLine.send(() => this.release(timer));
      answer.catch(() => {
        this.#hasReleaseFailed = true;
        this.request.session.suspects.add(this);
        if (clock.monotonic() >= awaitedUntil) timer = 'idle';
      });
      return answer;
    };
    // The releases ahead in the line may hang on another node of a cluster.
    let withdraw: (() => void) | undefined;
    void acquires.settled().then(() => {
      if (this.#isServerAnswering)
        withdraw = session.releaseLine.passIfStuck(() => {
          const done = this.release('idle').catch(() => {});
          session.background.add(done);
          return done;
        });
    });
    await releaseUntilFree({ acquires, ttl, longestPause: timeout, release });
    withdraw?.();
    this.request.session.suspects.delete(this);
  }

  /** Whether the lock's server has answered all acquires, and no request has timed out. */
  get #isServerAnswering(): boolean {
    const { phase, acquires, sentAt, timeout } = this.request;
    // An abort counts as a failure, too. It differs from a timeout in that the time limit has not yet ended.
    const wasOnlyAborted = phase !== 'granted' && now() < sentAt + timeout;
    return acquires.isAnswered && (!this.#hasFailed || wasOnlyAborted);
  }

  /** Sends one release, and resolves to whether that has freed the lock. */
  async release(timer: TimerKind): Promise<boolean> {
    const hadStalledGrant = this.#hasStalledGrant;
    const wasHeld = await this.request.releaseWhenAdmitted(timer);
    // If a grant has arrived meanwhile, this release may have overtaken its acquire.
    if (wasHeld || this.#hasStalledGrant === hadStalledGrant)
      this.request.session.suspects.delete(this);
    return wasHeld;
  }

  /**
   * Notes that the store has granted the lock after all. A pool may send an acquire seconds after the release that should
   * undo it. A prompt grant does not count, since that is common after an abort on a healthy pool.
   */
  noteGrant(): void {
    if (!this.#hasStalled) return;
    this.#hasStalledGrant = true;
    this.request.session.suspects.add(this);
  }
}
