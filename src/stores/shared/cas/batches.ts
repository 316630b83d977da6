/**
 * Decides when this process sends its operations on one lock. Concurrent swaps would make each other fail, so
 * operations wait while a batch is in flight, and then all go into the next one. There are two exceptions: renewals and
 * releases do not wait for a batch of attempts, and no operation waits for a batch that has stalled.
 *
 * Exclusion does not depend on any of this: batches that overlap are like those of two processes.
 */

import { outsideCallers } from '../../../base/context.js';
import { clock } from '../../../base/time/clock.js';

/** A batch counts as stalled after twice the time that the last one took, within these bounds in milliseconds. */
const shortestStall = 250;
const longestStall = 1_000;

export class Batches<Operation extends { readonly isUrgent: boolean }> {
  readonly #send: (batch: Operation[]) => Promise<Operation[]>;
  readonly #onIdle: () => void;
  /** The batches that were sent and have not ended, oldest first. */
  readonly #inFlight: { readonly start: number; readonly isUrgent: boolean }[] = [];
  #waiting: Operation[] = [];
  #hasUrgentWaiting = false;
  #stalledAfter = shortestStall;
  #timer: unknown;

  /**
   * @param send resolves to the operations that must be sent again. Never rejects.
   * @param onIdle called when no operation is left.
   */
  constructor(send: (batch: Operation[]) => Promise<Operation[]>, onIdle: () => void) {
    this.#send = send;
    this.#onIdle = onIdle;
  }

  add(operation: Operation): void {
    this.#waiting.push(operation);
    this.#hasUrgentWaiting ||= operation.isUrgent;
    if (operation.isUrgent || this.#waiting.length === 1) this.#schedule();
  }

  #schedule(): void {
    clock.clearTimer(this.#timer);
    const ahead = this.#inFlight.findLast(({ isUrgent }) => isUrgent || !this.#hasUrgentWaiting);
    const wait = ahead ? ahead.start + this.#stalledAfter - clock.monotonic() : 0;
    if (wait > 0) this.#timer = clock.setTimer(() => this.#schedule(), wait, 'idle');
    else void this.#sendWaiting();
  }

  async #sendWaiting(): Promise<void> {
    const batch = { start: clock.monotonic(), isUrgent: this.#hasUrgentWaiting };
    this.#inFlight.push(batch);
    this.#hasUrgentWaiting = false;
    const again = await this.#send(this.#waiting.splice(0));
    this.#inFlight.splice(this.#inFlight.indexOf(batch), 1);
    const took = clock.monotonic() - batch.start;
    this.#stalledAfter = Math.min(Math.max(shortestStall, 2 * took), longestStall);
    this.#waiting = again.concat(this.#waiting);
    this.#hasUrgentWaiting ||= again.some(({ isUrgent }) => isUrgent);
    if (this.#waiting.length > 0) outsideCallers(() => this.#schedule());
    else if (this.#inFlight.length === 0) this.#onIdle();
  }
}
