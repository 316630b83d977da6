/** Casts doubt on the leases of a store when one of its connections has broken. */
import type { OnBreak } from '../base/breaks.js';
import { outsideCallers } from '../base/context.js';
import { Line, type Linked } from '../base/line.js';
import { clock } from '../base/time/clock.js';
import type { ConnectionHints } from '../store.js';

/**
 * A listener stays for up to this many milliseconds after the last lock, since subscribing for each lock is slow. It then
 * unsubscribes, or the client would keep an unused store alive. If there are new locks by then, it subscribes again,
 * since the application may have removed the client's listeners.
 */
const linger = 20;

export interface Doubted extends Linked<Doubted> {
  readonly leases: readonly { doubt(): void }[];
}

const listeners = new WeakMap<ConnectionHints, BreakListener>();

/** One listener for all locks of a store. */
export class BreakListener {
  readonly #onBreak: OnBreak;
  readonly #locks = new Line<Doubted>();
  #stop: (() => void) | undefined;
  #timer: unknown;

  /** Undefined if the store reports no breaks. */
  static of(hints: ConnectionHints | undefined): BreakListener | undefined {
    if (!hints?.onBreak) return undefined;
    if (!listeners.has(hints)) listeners.set(hints, new BreakListener(hints.onBreak));
    return listeners.get(hints);
  }

  private constructor(onBreak: OnBreak) {
    this.#onBreak = onBreak;
  }

  add(lock: Doubted): void {
    this.#locks.push(lock);
    this.#stop ??= this.#onBreak(this.#doubtAll);
  }

  delete(lock: Doubted): void {
    this.#locks.delete(lock);
    if (this.#locks.first) return;
    this.#timer ??= outsideCallers(() => clock.setTimer(this.#endLinger, linger, 'idle'));
  }

  readonly #doubtAll = (): void => {
    for (let lock = this.#locks.first; lock; lock = lock.next)
      for (const lease of lock.leases) lease.doubt();
  };

  readonly #endLinger = (): void => {
    this.#timer = undefined;
    this.#stop?.();
    this.#stop = this.#locks.first && this.#onBreak(this.#doubtAll);
  };
}
