/**
 * Tells a store's leases that a connection has broken. The server may have restarted or failed over, and so have
 * forgotten their locks.
 */
import { Callbacks } from './callbacks.js';

/** Calls back after each break, until the returned function is called. */
export type OnBreak = (callback: () => void) => () => void;

export class Breaks {
  readonly #callbacks: Callbacks;
  #hasAnswered = false;

  /** @param listen finds the breaks. It stops with the last callback, so that the client does not keep this object alive. */
  constructor(listen?: OnBreak) {
    this.#callbacks = new Callbacks(listen && (() => listen(this.report)));
  }

  readonly onBreak: OnBreak = (callback) => this.#callbacks.add(callback);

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
    this.#callbacks.callAll();
  };
}
