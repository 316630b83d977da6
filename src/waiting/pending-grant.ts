/** The lease that an attempt may bring, from when the attempt is sent together with others until its turn comes. */
import { clock } from '../base/clock.js';
import type { Refusal } from '../lease/attempt.js';
import { inBackground } from '../lease/background.js';
import { HeldLease } from '../lease/lease.js';
import type { LockStore } from '../store.js';

/** Undefined if the attempt has to be made again, since the process was paused. */
type Answer = HeldLease | Refusal | undefined;

/** An answer counts as stalled after this many milliseconds. */
export const stalledAfter = 250;

/**
 * Releases the lease if it has to wait for long behind a stalled answer: it would keep others out meanwhile, and its
 * caller would get less of its ttl.
 */
export class PendingGrant {
  readonly answer: Promise<Answer>;
  /** Set from the call of `release` until the answer has come, and its lease has been released. Never rejects. */
  releasing: Promise<void> | undefined;
  readonly #store: LockStore;
  /** Undefined once the lease has been taken, or its release has begun. */
  #lease: Promise<HeldLease | undefined> | undefined;
  #timer: unknown;

  constructor(store: LockStore, answer: Promise<Answer>) {
    this.#store = store;
    this.answer = answer;
    this.#lease = answer.then(
      (lease) => this.#arrived(lease),
      () => undefined,
    );
  }

  /** From now on, `release` does nothing. */
  forget(): void {
    this.#lease = undefined;
    clock.clearTimer(this.#timer);
  }

  /** Unlike `discard`, this does not wait behind other background releases: the caller may soon ask for the lock again. */
  release(): void {
    const released = this.#lease?.then(async (lease) => {
      lease?.startMinHold(0);
      await lease?.release().catch(() => {});
      this.releasing = undefined;
    });
    this.forget();
    if (released) this.releasing = inBackground(this.#store, released);
  }

  #arrived(lease: Answer): HeldLease | undefined {
    if (!(lease instanceof HeldLease)) return undefined;
    const ms = Math.min(stalledAfter, lease.remaining / 10);
    if (this.#lease) this.#timer = clock.setTimer(() => this.release(), ms, 'idle');
    return lease;
  }
}
