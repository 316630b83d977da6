/**
 * Releases the token of an ended claim in the background, until the store certainly has nothing for it.
 *
 * After a failed request, that may take seconds. So the claim is then a *suspect* until the store has answered a
 * release, and a call that is refused meanwhile releases it at once (`session/suspects.ts`). Other ended claims are no
 * suspects: they are common on a healthy store, and would slow down the tries beside them.
 */
import { releaseUntilFree } from '../base/release-until-free.js';
import { clock, now, type TimerKind } from '../base/time/clock.js';
import type { Suspect } from '../session/suspects.js';
import type { TokenRequests } from './token-requests.js';

export class CleanUp implements Suspect {
  readonly name: string;
  readonly #requests: Readonly<TokenRequests>;
  readonly #wasLease: boolean;
  #wasGranted = false;
  #wasSuspected = false;
  #hasReleaseFailed = false;
  #isDone = false;
  /** The first release of a grant that no caller has taken. Never rejects. */
  #grantRelease: Promise<void> | undefined;
  /** Whether a release in flight keeps the process alive, so that a short script frees its lock. */
  #timer: TimerKind = 'awaited';

  constructor(requests: Readonly<TokenRequests>, kind: 'untaken' | 'lease') {
    this.name = requests.name;
    this.#requests = requests;
    this.#wasLease = kind === 'lease';
  }

  /** @param attempt is given if the claim still waits for the outcome of an attempt. */
  async run(attempt: Promise<unknown> | undefined): Promise<void> {
    if (attempt) await attempt.catch(() => {});
    const requests = this.#requests;
    const { acquires, timeout, longestTtl, longestLife, longestPatience } = requests;
    this.#wasGranted = requests.lastAnswer === 'grant';
    if (requests.hasFailed) this.suspect();
    if (!this.#wasLease) this.#grantRelease = this.#releaseGrant();
    // A renewal may still arrive within the timeout. If a place stays, the store later reserves the lock for it.
    const ttl = Math.max(this.#wasLease ? longestLife : longestTtl, longestPatience);
    const start = clock.monotonic();
    const release = () => this.#releaseInLine(start);
    await releaseUntilFree({ acquires, ttl, longestPause: timeout, release });
    this.#isDone = true;
    requests.session.suspects.delete(this);
  }

  /** Releases an untaken grant as soon as it is there. Its server has just answered, so this waits in no line. */
  async #releaseGrant(): Promise<void> {
    const requests = this.#requests;
    const { suspects, locks } = requests.session;
    if (requests.acquires.isInFlight) await requests.acquires.settled();
    if (requests.lastAnswer !== 'grant') return;
    // A pool may send an acquire seconds after the release that should undo it. A prompt grant does not count, since
    // that is common after an abort on a healthy pool.
    if (requests.hasFailed && requests.stallsIn <= 0) this.suspect();
    const release = requests.release();
    locks.find(this.name)?.queue?.grantAbandoned(release);
    await release.then(
      () => suspects.delete(this),
      () => this.suspect(),
    );
  }

  async #releaseInLine(start: number): Promise<void> {
    const { acquires, session, timeout } = this.#requests;
    if (this.#grantRelease && !acquires.isInFlight) await this.#grantRelease;
    if (!this.#requests.needsRelease) return;
    const line = this.#wasSuspected ? session.failedReleases : session.healthyReleases;
    try {
      await line.send(() => this.release(this.#timer));
    } catch (error) {
      this.#hasReleaseFailed = true;
      this.suspect();
      // Otherwise the overlapping releases of several locks could keep the process alive for a ttl.
      if (clock.monotonic() >= start + timeout) this.#timer = 'idle';
      throw error;
    }
  }

  async release(timer: TimerKind): Promise<boolean> {
    const requests = this.#requests;
    const before = requests.lastAnswer;
    const wasHeld = await requests.releaseWhenAdmitted(timer);
    const mayHaveOvertaken = !wasHeld && requests.lastAnswer === 'grant' && before !== 'grant';
    if (!mayHaveOvertaken) requests.session.suspects.delete(this);
    return wasHeld;
  }

  suspect(): void {
    this.#wasSuspected = true;
    const { needsRelease, session } = this.#requests;
    if (needsRelease && !this.#isDone) session.suspects.add(this);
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
    // A failed release proves nothing here, since the release line also rejects after the failure of another lock.
    if (lastAnswer !== 'refusal') return stallsIn <= 0;
    // A try often ends during its second acquire, if its time limit allows only two round trips.
    return this.#hasReleaseFailed || now() >= lastSentAt + timeout;
  }
}
