/** Closes sockets that a client has created, and does not give access to. */

export class SocketSignal {
  /**
   * For the option `signal` of a socket. It is never aborted: Node.js would connect a later socket anyway, and can
   * crash.
   */
  readonly signal: AbortSignal = new AbortController().signal;
  /** Node.js leaves a listener on the signal for each closed socket. An open socket keeps its own listener alive. */
  #listeners: WeakRef<() => void>[] = [];
  #isClosed = false;

  constructor() {
    this.signal.addEventListener = (_: string, listener: unknown) => {
      const alive = this.#listeners.filter((each) => each.deref());
      this.#listeners = [...alive, new WeakRef(listener as () => void)];
      // A closed client of Sentinel still tries the other sentinels. Its new socket must first begin to connect.
      if (this.#isClosed) queueMicrotask(() => this.closeAll());
    };
  }

  /** Also closes the sockets that are created later. */
  closeAll(): void {
    this.#isClosed = true;
    for (const listener of this.#listeners.splice(0)) listener.deref()?.();
  }
}
