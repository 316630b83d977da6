/** Attempts that are sent together. Their answers are read as if they had been sent one after the other. */
import { clock, pause } from '../base/clock.js';
import { spareAttempts } from '../lease/admission.js';
import type { Refusal } from '../lease/attempt.js';
import { inBackground } from '../lease/background.js';
import { HeldLease } from '../lease/lease.js';
import type { ResolvedOptions } from '../lease/options.js';
import type { LockStore } from '../store.js';

/** Undefined if the attempt has to be made again, since the process was paused. */
type Answer = HeldLease | Refusal | undefined;

/**
 * - `granted`: every attempt has brought a lease.
 * - `refused`: the store has refused an attempt.
 * - `late`: an answer was too slow, or the process was paused or busy.
 */
export type Ending = 'granted' | 'refused' | 'late';

/**
 * One attempt is sent for this many milliseconds of the ttl or the timeout, whichever is shorter. Sending the attempts,
 * reading their answers and releasing the leases must take only a small part of that time.
 */
const timePerAttempt = 15;
/** An answer counts as stalled after this many milliseconds. */
export const stalledAfter = 250;
/** After this many milliseconds, the event loop gets a turn, so that the callers' work cannot hold up renewals. */
const longestBlock = 20;

/** How many attempts with these options may be sent together now. */
export function mostTogether(store: LockStore, { ttl, timeout }: ResolvedOptions): number {
  return Math.min(spareAttempts(store), Math.floor(Math.min(ttl, timeout) / timePerAttempt));
}

/**
 * Offers the leases to `take` in order, until an attempt has brought no valid lease. If that attempt has failed, this
 * rejects with its error.
 *
 * All leases that are not taken are released. Later answers are not awaited, since they may take longer than a caller
 * waits.
 *
 * @param take returns false if it has no use for the lease.
 * @param end once it resolves, no further answer is awaited.
 */
export async function takeInOrder(
  store: LockStore,
  answers: readonly Promise<Answer>[],
  take: (lease: HeldLease, index: number) => boolean,
  end?: Promise<void>,
): Promise<Ending> {
  const grants = answers.map((answer) => new Grant(store, answer));
  let pauseAt: number | undefined;
  try {
    for (const [index, grant] of grants.entries()) {
      const lease = await (end ? Promise.race([answers[index], end]) : answers[index]);
      if (!(lease instanceof HeldLease)) return lease ? 'refused' : 'late';
      if (!lease.held) return 'late';
      if (take(lease, index)) grant.taken();
      pauseAt ??= clock.monotonic() + longestBlock;
      if (clock.monotonic() < pauseAt) continue;
      await pause(1);
      pauseAt = undefined;
    }
    return 'granted';
  } finally {
    for (const grant of grants) grant.release();
  }
}

/**
 * The lease that an attempt may bring, until it is taken. It is released if it has to wait for long behind a stalled
 * answer: it would keep others out meanwhile, and its caller would get less of its ttl.
 */
class Grant {
  readonly #store: LockStore;
  /** Undefined once the lease has been taken or released. */
  #lease: Promise<HeldLease | undefined> | undefined;
  #timer: unknown;

  constructor(store: LockStore, answer: Promise<Answer>) {
    this.#store = store;
    const arrived = (lease: Answer) => {
      if (!(lease instanceof HeldLease)) return undefined;
      const ms = Math.min(stalledAfter, lease.remaining / 10);
      if (this.#lease) this.#timer = clock.setTimer(() => this.release(), ms, 'idle');
      return lease;
    };
    this.#lease = answer.then(arrived, () => undefined);
  }

  taken(): void {
    this.#lease = undefined;
    clock.clearTimer(this.#timer);
  }

  /** Unlike `discard`, this does not wait behind other background releases: the caller may soon ask for the lock again. */
  release(): void {
    const released = this.#lease?.then(async (lease) => {
      lease?.startMinHold(0);
      await lease?.release().catch(() => {});
    });
    this.taken();
    if (released) void inBackground(this.#store, released);
  }
}
