/**
 * What a local queue knows about its lock. A wait that runs out reports "held" only on this evidence, or if leases of
 * this process fill the lock.
 */

import { type Moment, now } from '../base/time/clock.js';
import type { Lock } from '../session/session.js';
import type { Refused, Waiter } from './waiter.js';

export class Evidence {
  readonly #lock: Lock;
  readonly #askAgain: () => void;
  /** Until when the lock is known to have been held, by anybody. */
  #heldUntil: Moment = -Infinity;
  /** When the store last refused the lock while a suspect may have held it. */
  #doubtedAt: Moment = -Infinity;

  /** @param askAgain is called when the release of a suspect has freed the lock. */
  constructor(lock: Lock, askAgain: () => void) {
    this.#lock = lock;
    this.#askAgain = askAgain;
  }

  /** What is known about the time from `moment` on. `unknown`: nothing shows that the lock was held. */
  since(moment: Moment): Refused | 'unknown' {
    if (this.#heldUntil >= moment) return 'held';
    return this.#doubtedAt >= moment ? 'inDoubt' : 'unknown';
  }

  /** Notes that this process keeps the lock taken until `end`. */
  noteHeld(end: Moment): void {
    this.#heldUntil = Math.max(this.#heldUntil, end);
  }

  /** After a pause of the process, earlier refusals no longer count, or an outage could be reported as "held". */
  forget(): void {
    this.#heldUntil = -Infinity;
    this.#doubtedAt = -Infinity;
  }

  /** Call it before an attempt for `first`. Returns the function to call if the store refuses that attempt. */
  asking(first: Waiter): () => void {
    const isInDoubt = this.#lock.session.suspects.doubtFromNow(this.#lock.name);
    return () => {
      if (isInDoubt()) this.#noteDoubt(first);
      else this.#heldUntil = now();
    };
  }

  /**
   * The wait does not await the releases of the suspects, since they may hang. It asks again only if one has freed the
   * lock. If every answer woke it, it would ask in a tight loop.
   */
  #noteDoubt(first: Waiter): void {
    this.#doubtedAt = now();
    const onReleased = (wasHeld: boolean) => {
      if (!wasHeld) return;
      this.#doubtedAt = -Infinity;
      this.#askAgain();
    };
    const releases = first.inContext(() => this.#lock.session.suspects.release(this.#lock.name));
    for (const release of releases) release.then(onReleased, () => {});
  }
}
