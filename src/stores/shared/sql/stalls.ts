/**
 * Notices statements that get no answer. A stalled server also keeps rows locked and pools busy, and an error message
 * should then blame neither.
 */
import { clock } from '../../../base/time/clock.js';

export class Stalls {
  readonly #overdueAfter: number;
  /** When each statement in flight was sent, by the monotonic clock. The oldest is first. */
  readonly #inFlight: number[] = [];
  #hasLastFailedLate = false;

  /** @param overdueAfter after how many milliseconds a statement is overdue. */
  constructor(overdueAfter: number) {
    this.#overdueAfter = overdueAfter;
  }

  /** Whether a statement in flight is overdue, or the last statement to end was overdue and failed. */
  get isStalled(): boolean {
    return this.#hasLastFailedLate || this.#isOverdue(this.#inFlight[0] ?? Infinity);
  }

  /** Counts a statement as in flight until its `answer` settles, and passes that result on. */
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
