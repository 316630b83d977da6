/**
 * Tells a store's leases that a connection has broken. The server may have restarted or failed over, and so have
 * forgotten their locks.
 */
import { clock } from './time/clock.js';

/** Calls back after each break, until the returned function is called. */
export type OnBreak = (callback: () => void) => () => void;

/**
 * For how many milliseconds the listeners stay on the client after the last callback has gone. To add and remove them
 * for each lease would slow down a short one by a twentieth.
 */
const linger = 100;

export class Breaks {
  readonly #callbacks = new Set<() => void>();
  readonly #listen: OnBreak | undefined;
  #stopListening: (() => void) | undefined;
  #isLingering = false;
  #hasAnswered = false;

  /** @param listen finds the breaks. It is stopped when there are no callbacks, since the client is borrowed. */
  constructor(listen?: OnBreak) {
    this.#listen = listen;
  }

  readonly onBreak: OnBreak = (callback) => {
    this.#callbacks.add(callback);
    this.#stopListening ??= this.#listen?.(this.report);
    return () => {
      this.#callbacks.delete(callback);
      if (this.#callbacks.size > 0 || !this.#stopListening || this.#isLingering) return;
      this.#isLingering = true;
      clock.setTimer(this.#stopIfUnused, linger, 'idle');
    };
  };

  readonly #stopIfUnused = (): void => {
    this.#isLingering = false;
    if (this.#callbacks.size > 0) return;
    this.#stopListening?.();
    this.#stopListening = undefined;
  };

  /** Notes that the server has answered a request. */
  answered(): void {
    this.#hasAnswered = true;
  }

  /**
   * Does nothing unless the server has answered since the last break. Otherwise a server that stays down, or a proxy
   * that hangs up on each connection, would cause a storm of renewals.
   */
  readonly report = (): void => {
    if (!this.#hasAnswered) return;
    this.#hasAnswered = false;
    for (const callback of this.#callbacks) callback();
  };
}
