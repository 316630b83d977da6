/** Notices statements that get no answer. A stalled server also keeps rows locked and pools busy, which are then not the cause. */
import { clock } from '../../../base/clock.js';

export class Stalls {
  readonly #overdueAfter: number;
  /** When each statement in flight was sent, by the monotonic clock. The oldest is first. */
  readonly #inFlight: number[] = [];
  #hasLastFailedLate = false;

  /** @param overdueAfter after how many milliseconds a statement is overdue. */
  constructor(overdueAfter: number) {
    this.#overdueAfter = overdueAfter;
  }

  get isStalled(): boolean {
    return this.#hasLastFailedLate || this.#isOverdue(this.#inFlight[0] ?? Infinity);
  }

  /** Settles as `answer` does. */
  async watch<T>(answer: Promise<T>): Promise<T> {
    const sentAt = clock.monotonic();
    this.#inFlight.push(sentAt);
    try {
      const result = await answer;
      this.#hasLastFailedLate = false;
      return result;
    } catch (error) {
      this.#hasLastFailedLate = this.#isOverdue(sentAt);
      throw error;
    } finally {
      this.#inFlight.splice(this.#inFlight.indexOf(sentAt), 1);
    }
  }

  #isOverdue(sentAt: number): boolean {
    return clock.monotonic() > sentAt + this.#overdueAfter;
  }
}
