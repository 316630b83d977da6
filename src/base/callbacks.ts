/** Any number of callbacks for one event. They share one listener, since Node.js warns about many on one object. */

/** Listens for the event, until the returned function is called. */
type Listen = (callAll: () => void) => () => void;

export class Callbacks {
  readonly #callbacks = new Set<() => void>();
  readonly #listen: Listen | undefined;
  #stopListening: (() => void) | undefined;

  /** @param listen is active only while there are callbacks. */
  constructor(listen?: Listen) {
    this.#listen = listen;
  }

  /** Calls back at each event, until the returned function is called. */
  add(callback: () => void): () => void {
    this.#callbacks.add(callback);
    this.#stopListening ??= this.#listen?.(() => this.callAll());
    return () => {
      if (!this.#callbacks.delete(callback) || this.#callbacks.size > 0) return;
      this.#stopListening?.();
      this.#stopListening = undefined;
    };
  }

  callAll(): void {
    // A callback may remove others, and add some that are for the next time.
    for (const callback of [...this.#callbacks]) if (this.#callbacks.has(callback)) callback();
  }
}
