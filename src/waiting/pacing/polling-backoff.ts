/**
 * When to ask a store that keeps no queue. To be fair, a process that has just had the lock stays away from it for a
 * moment, and then polls less often than processes that have waited for longer. All times are in milliseconds, by the
 * monotonic clock.
 */
import { clock } from '../../base/time/clock.js';
import { spread } from '../../base/time/pauses.js';
import type { Refusal } from '../../claim/answers.js';

/** The shortest and longest pause between two polls. */
const shortestPoll = 25;
const longestPoll = 1_000;
/** How long a process stays away from the lock after it had it. */
const shortestAway = 40;
const longestAway = 250;
/** Over how many milliseconds processes that are notified together spread their attempts. */
const window = 16;
/** After how many leases without a wait it seems that no other process wants the lock. */
const mostUncontended = 8;

export class PollingBackoff {
  /** When the present wait began. Undefined between waits. */
  #start: number | undefined;
  /** How long the last wait took. */
  #lastWait = 0;
  /** The holder at the last refusal, if the store names it. */
  #holder: string | undefined;
  #holderSince = 0;
  /** For how many more leases this process stays away from the lock after a release. */
  #contendedLeasesLeft = 0;

  /** Whether other processes seem to want the lock. */
  get isContended(): boolean {
    return this.#contendedLeasesLeft > 0;
  }

  /** For how long the present wait has seen the same holder. */
  get heldFor(): number {
    return clock.monotonic() - this.#holderSince;
  }

  refused({ holder }: Refusal): void {
    const present = clock.monotonic();
    if (this.#start === undefined || holder !== this.#holder) this.#holderSince = present;
    this.#start ??= present;
    this.#holder = holder;
  }

  granted(): void {
    if (this.#start === undefined) {
      this.#contendedLeasesLeft = Math.max(0, this.#contendedLeasesLeft - 1);
      return;
    }
    this.#lastWait = clock.monotonic() - this.#start;
    this.#start = undefined;
    this.#contendedLeasesLeft = mostUncontended;
  }

  /** How long to stay away from the lock after a release. */
  awayPause(isWoken: boolean): number {
    if (isWoken) return 1.5 * window;
    return Math.min(longestAway, Math.max(shortestAway, this.#lastWait / 4));
  }

  /** How long to wait after a notification, so that processes which have waited for longer ask first. */
  wakePause(): number {
    return window * this.#newness * (0.5 + Math.random());
  }

  /** The pause until the next poll. It grows with the time for which the same process has held the lock. */
  pollPause(): number {
    const ms = Math.max(shortestPoll * (1 + 2 * this.#newness), this.heldFor / 8);
    return spread(Math.min(longestPoll, ms));
  }

  /** Falls from 1, when a wait begins, to 0, when it has taken as long as the last one. Always 0 in the first wait. */
  get #newness(): number {
    const present = clock.monotonic();
    return this.#lastWait && Math.max(0, 1 - (present - (this.#start ?? present)) / this.#lastWait);
  }
}
