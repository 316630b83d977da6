/** Limits how many requests may wait for a member that does not answer. */
import { clock } from '../../base/time/clock.js';
import { BusyError } from '../shared/busy.js';

/** How many requests a silent member gets. They are the first that it answers if it comes back. */
const maxUnanswered = 100;

/**
 * A quorum keeps working without one of its members. If that member is dead, its client would collect thousands of
 * unanswered requests a minute.
 *
 * A single request still passes whenever the silence has doubled. If the server has restarted without closing the
 * connection, the client notices that only when it sends something.
 */
export class Backlog {
  readonly #timeout: number;
  #unanswered = 0;
  /** Since when requests have been waiting without any answer, by the monotonic clock. */
  #silentSince = 0;
  /** When a single request may next be sent despite a full backlog, by the monotonic clock. */
  #nextProbe = 0;

  constructor(timeout: number) {
    this.#timeout = timeout;
  }

  /**
   * Sends a request. If the backlog is full and the member has been silent for its `timeout`, it usually rejects
   * instead.
   */
  async send<T>(request: () => Promise<T>): Promise<T> {
    const now = clock.monotonic();
    if (this.#unanswered === 0) this.#silentSince = now;
    const silence = now - this.#silentSince;
    if (this.#unanswered >= maxUnanswered && silence > this.#timeout) {
      if (now < this.#nextProbe) throw new BusyError('it has not answered for some time');
      this.#nextProbe = now + silence;
    }
    this.#unanswered += 1;
    try {
      return await request();
    } finally {
      this.#unanswered -= 1;
      this.#silentSince = clock.monotonic();
      this.#nextProbe = 0;
    }
  }
}
