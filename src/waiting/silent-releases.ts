/**
 * Other libraries, such as redlock, release a lock without a notification. Their tokens look like Dlock's, so a refusal
 * does not tell who holds the lock. But a process that finds a lock free before its expiry, without having been
 * notified, expects that to happen again. For a while, its local queues poll although the store notifies them.
 *
 * The end of a `minHold` can look the same, and the other library may be gone after a deployment. So one silent release
 * causes a limited number of polls. All times are in milliseconds.
 */
import { clock } from '../base/clock.js';
import { spread } from '../base/pauses.js';
import { TimeLimit } from '../base/time-limit.js';
import type { LockStore, News } from '../store.js';

/** How many more local queues of each store may begin to poll. */
const queuesLeft = new WeakMap<LockStore, number>();
const queuesPerRelease = 20;
const mostQueues = 1_000;
/** How often one queue polls, unless it notices a silent release itself. */
const pollsPerQueue = 200;
/** The longest pause between two polls. By default, redlock asks every 200 milliseconds. */
const longestPoll = 250;
/** A queue asks this long before the holder's lease expires. A grant at the expiry would not show a release. */
const probeLead = 150;
/** A grant that comes up to this long before the announced expiry may be due to that expiry. */
const expiryMargin = 10;
/** By how much a grant may overtake the notification of a release, which comes on another connection. */
const notificationLag = 20;

/** Decides whether one local queue polls. */
export class SilentReleases {
  readonly #store: LockStore;
  /** Undefined until the queue has begun to poll. */
  #pollsLeft: number | undefined;
  /** A grant before this time shows a silent release. By the monotonic clock. */
  #heldUntil = -Infinity;
  /** Counts the last grant as a silent release, unless a notification comes first. */
  #verdict: TimeLimit | undefined;
  /** Whether a lease of this process has ended since that grant. */
  #hasReleased = false;

  constructor(store: LockStore) {
    this.#store = store;
  }

  /** The lock should stay held for `ms` milliseconds. Pass 0 if there is a reason to ask for it sooner. */
  expectHeldFor(ms: number): void {
    this.#heldUntil = clock.monotonic() + ms - expiryMargin;
  }

  granted(): void {
    const isSilent = clock.monotonic() < this.#heldUntil;
    this.expectHeldFor(0);
    if (!isSilent) return;
    this.#hasReleased = false;
    const count = () => {
      this.#pollsLeft = pollsPerQueue;
      this.#addQueues(queuesPerRelease);
    };
    // Polls often overtake a notification. If that counted, they would never end.
    if (this.#pollsLeft) this.#verdict = new TimeLimit(notificationLag, count, 'idle');
    else count();
  }

  leaseEnded(): void {
    this.#hasReleased = true;
  }

  /** A notification without `news` may be for this process's own release. So it counts only if no lease has ended. */
  notified(news: News | undefined): void {
    if (news || !this.#hasReleased) this.#verdict?.end();
  }

  /** For how long the queue may sleep without missing a silent release. If it polls, this counts the poll. */
  longestSleep(pollPause: number, retryAfter = Infinity): number {
    if (!this.#store.dlockSharesKeys) return Infinity;
    if (this.#pollsLeft === undefined && queuesLeft.get(this.#store)) {
      this.#pollsLeft = pollsPerQueue;
      this.#addQueues(-1);
    }
    if (!this.#pollsLeft) return retryAfter > 2 * probeLead ? retryAfter - probeLead : Infinity;
    this.#pollsLeft -= 1;
    return Math.min(pollPause, spread(longestPoll));
  }

  #addQueues(count: number): void {
    queuesLeft.set(this.#store, Math.min(mostQueues, (queuesLeft.get(this.#store) ?? 0) + count));
  }
}
