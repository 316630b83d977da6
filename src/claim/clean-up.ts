/**
 * Releases the token of a claim in the background, until the store certainly has nothing for it.
 *
 * After a failure, that may take seconds. So the claim is then a *suspect* until the store has answered a release, and a
 * call that is refused meanwhile releases it at once (`session/suspects.ts`).
 */
import { releaseUntilFree, releaseWhileInFlight } from '../base/release-until-free.js';
import { clock, now, type TimerKind } from '../base/time/clock.js';
import type { Suspect } from '../session/suspects.js';
import type { TokenRequests } from './token-requests.js';

export class CleanUp implements Suspect {
  readonly name: string;
  readonly #requests: Readonly<TokenRequests>;
  #wasGranted = false;
  #hasReleaseFailed = false;

  constructor(requests: Readonly<TokenRequests>) {
    this.name = requests.name;
    this.#requests = requests;
  }

  /**
   * For a claim that no caller has taken.
   *
   * @param attempt is given if the claim still waits for its outcome.
   */
  async afterAbandon(
    attempt: Promise<unknown> | undefined,
    skipsAdmission: boolean,
  ): Promise<void> {
    const requests = this.#requests;
    if (attempt) await attempt.catch(() => {});
    this.#noteOutcome();
    // If a place stays, the store later reserves the lock for it.
    const terms = this.#termsFor(Math.max(requests.longestTtl, requests.longestPatience));
    // 1. After a timeout or an abort, the acquire may have taken the lock long before its answer comes.
    const earlyReleases = releaseWhileInFlight(terms);
    // 2. A grant is released as soon as it is there, even if an early release still waits in line.
    if (requests.acquires.isInFlight) await requests.acquires.noneInFlight();
    if (requests.lastAnswer === 'grant') await this.#releaseGrant(skipsAdmission);
    await earlyReleases;
    // 3. This sends nothing if the token is free by now.
    await releaseUntilFree(terms);
    this.#end();
  }

  /** For a lease whose own release is not enough. */
  async afterLease(): Promise<void> {
    this.#noteOutcome();
    await releaseUntilFree(this.#termsFor(this.#requests.longestLife));
    this.#end();
  }

  #noteOutcome(): void {
    this.#wasGranted = this.#requests.lastAnswer === 'grant';
    if (this.#requests.hasFailed) this.suspect();
  }

  /** @param expiresAfter after how many milliseconds the store has dropped the token by itself. */
  #termsFor(expiresAfter: number) {
    const { acquires, timeout } = this.#requests;
    const awaitedUntil = clock.monotonic() + timeout;
    const release = () => this.#releaseInLine(awaitedUntil);
    return { acquires, expiresAfter, longestPause: timeout, release };
  }

  #end(): void {
    this.#requests.noteFree();
    this.#requests.session.suspects.delete(this);
  }

  /** The first release of an untaken grant waits in no release line, since its server has just answered. */
  async #releaseGrant(skipsAdmission: boolean): Promise<void> {
    const requests = this.#requests;
    // A pool may send an acquire seconds after the release that should undo it. A prompt grant does not count, since
    // that is common after an abort on a healthy pool.
    if (requests.hasFailed && requests.stallsIn <= 0) this.suspect();
    const release = skipsAdmission ? requests.release() : this.release('awaited');
    // After a failure, the release may hang, too. Waiting callers must not depend on it then.
    if (!requests.hasFailed) requests.session.locks.find(this.name)?.queue?.grantAbandoned(release);
    await release.catch(() => this.#noteFailedRelease());
  }

  /** @param awaitedUntil from then on, releases that keep failing no longer keep the process alive. */
  async #releaseInLine(awaitedUntil: number): Promise<void> {
    const { needsRelease, hasFailed, session } = this.#requests;
    if (!needsRelease) return;
    const isAwaited = () => !this.#hasReleaseFailed || clock.monotonic() < awaitedUntil;
    const release = () => this.release(isAwaited() ? 'awaited' : 'idle');
    try {
      await session.releaseLines[hasFailed ? 'failed' : 'healthy'].send(release);
    } catch (error) {
      this.#noteFailedRelease();
      throw error;
    }
  }

  /** Sends one release. Its answer clears the suspect, unless it may have overtaken an acquire that was then granted. */
  async release(timer: TimerKind): Promise<boolean> {
    const requests = this.#requests;
    const before = requests.lastAnswer;
    const wasHeld = await requests.releaseWhenAdmitted(timer);
    const mayHaveOvertaken = !wasHeld && requests.lastAnswer === 'grant' && before !== 'grant';
    if (!mayHaveOvertaken) requests.session.suspects.delete(this);
    return wasHeld;
  }

  #noteFailedRelease(): void {
    this.#hasReleaseFailed = true;
    this.suspect();
  }

  suspect(): void {
    const { needsRelease, session } = this.#requests;
    if (needsRelease) session.suspects.add(this);
  }

  get wasGranted(): boolean {
    return this.#wasGranted;
  }

  /**
   * An acquire in flight counts only once its answer is overdue. On a healthy store, an aborted try would otherwise make
   * the tries beside it take longer, so that they miss their own deadlines and become suspects, too.
   */
  get mayCauseRefusal(): boolean {
    const { acquires, lastAnswer, lastSentAt, stallsIn, timeout, mayHaveHeld } = this.#requests;
    if (!acquires.isInFlight) return mayHaveHeld;
    const isAskingAgain = lastAnswer === 'refusal';
    if (!isAskingAgain) return stallsIn <= 0;
    // A try often ends during its second acquire, if its time limit allows only two round trips. So a stall is not enough.
    return this.#hasReleaseFailed || now() >= lastSentAt + timeout;
  }
}
