import { clock } from '../../base/time/clock.js';

/** Each poll uses up this many milliseconds of its store's time, so all locks of a store share 500 polls a second. */
const timePerPoll = 2;

/** Limits the polls for locks that another library holds. */
export class PollBudget {
  #bookedUntil = -Infinity;

  /** In how many milliseconds the next poll can be sent. */
  get backlog(): number {
    return Math.max(0, this.#bookedUntil - clock.monotonic());
  }

  book(): void {
    this.#bookedUntil = clock.monotonic() + this.backlog + timePerPoll;
  }
}
