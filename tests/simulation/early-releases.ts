/**
 * Checks that a refused call leaves alone the aborted attempts whose answer is not overdue. Releasing them would cost the
 * call two round trips on a healthy store, so that it might miss its own deadline.
 */
import { stallAfter } from '../../src/session/stall.js';
import type { Attempt } from '../../src/store.js';
import { must } from './invariants.js';
import type { SimulatedProcess } from './process.js';
import type { Request } from './server.js';
import { label, timerSlack } from './tracked-lease.js';

interface Sent {
  readonly process: SimulatedProcess;
  readonly request: Request;
  /** By the monotonic clock of the process. */
  readonly at: number;
}

export class EarlyReleases {
  readonly #timeout: number;
  /** The acquires and releases without an answer. */
  readonly #unanswered = new Map<Request, Sent>();
  /** The tokens that the store has refused without giving them a place. Only a try asks again with such a token. */
  readonly #refused = new Set<string>();
  /** The processes for which a release has failed or timed out. */
  readonly #troubled = new Set<SimulatedProcess>();
  readonly #failedTokens = new Set<string>();
  /** The attempt whose refusal has reached its process in this step. */
  #refusal: Request | undefined;
  #early: string | undefined;

  constructor(timeout: number) {
    this.#timeout = timeout;
  }

  /** @param isAtOnce false if the request may have waited for admission, so that its cause is unknown. */
  sent(process: SimulatedProcess, request: Request, isAtOnce: boolean): void {
    const { operation, token } = request;
    // The releases in the background follow a timer or an answer for their own token, but never another's refusal.
    const isForRefusal = isAtOnce && this.#refusal !== undefined && this.#refusal.token !== token;
    if (operation === 'release' && isForRefusal && this.#awaitsAnswer(token))
      this.#early ??= label(token, process);
    if (operation !== 'extend')
      this.#unanswered.set(request, { process, request, at: process.monotonic() });
  }

  answered(request: Request, answer: Attempt | boolean): void {
    const sent = this.#unanswered.get(request);
    this.#unanswered.delete(request);
    if (sent && this.#isReleaseOverdue(sent)) this.#troubled.add(sent.process);
    if (typeof answer === 'boolean' || answer.granted) return;
    this.#refusal = request;
    if (answer.placeFor === undefined) this.#refused.add(request.token);
  }

  failed(process: SimulatedProcess, request: Request): void {
    this.#unanswered.delete(request);
    this.#failedTokens.add(request.token);
    if (request.operation === 'release') this.#troubled.add(process);
  }

  /** Called after each step. */
  check(): void {
    this.#refusal = undefined;
    const invariant = 'a refused call releases no attempt whose answer is not overdue';
    must(this.#early === undefined, invariant, `${this.#early}`);
  }

  /** Whether the token has an attempt in flight whose answer is not overdue. */
  #awaitsAnswer(token: string): boolean {
    const all = [...this.#unanswered.values()];
    const attempt = all.find(({ request: each }) => each.token === token && isAcquire(each));
    if (!attempt || this.#failedTokens.has(token)) return false;
    if (!this.#refused.has(token)) return ageOf(attempt) < stallAfter(this.#timeout);
    // The second attempt of a try gets a whole timeout, unless releases fail.
    const { process } = attempt;
    const isHanging = all.some((each) => each.process === process && this.#isReleaseOverdue(each));
    return !isHanging && !this.#troubled.has(process) && ageOf(attempt) < this.#timeout;
  }

  #isReleaseOverdue(sent: Sent): boolean {
    return !isAcquire(sent.request) && ageOf(sent) >= this.#timeout;
  }
}

const isAcquire = ({ operation }: Request) => operation === 'acquire';

/** The most time that can have passed for the process, including suspensions. */
function ageOf({ process, at }: Sent): number {
  const age = process.monotonic() - at;
  return age + process.suspendedWithin(age) + timerSlack;
}
