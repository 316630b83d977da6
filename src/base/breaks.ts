/**
 * Tells a store's leases that a connection has broken. The server may have restarted or failed over, and so have
 * forgotten their locks.
 */

/** Calls back after each break, until the returned function is called. */
export type OnBreak = (callback: () => void) => () => void;

export class Breaks {
  readonly #callbacks = new Set<() => void>();
  readonly #listen: OnBreak | undefined;
  #stopListening: (() => void) | undefined;
  #hasAnswered = false;

  /** @param listen finds the breaks. It is stopped when there are no callbacks, or the client would keep this object alive. */
  constructor(listen?: OnBreak) {
    this.#listen = listen;
  }

  readonly onBreak: OnBreak = (callback) => {
    this.#callbacks.add(callback);
    this.#stopListening ??= this.#listen?.(this.report);
    return () => {
      if (!this.#callbacks.delete(callback) || this.#callbacks.size > 0) return;
      this.#stopListening?.();
      this.#stopListening = undefined;
    };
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
