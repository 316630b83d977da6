/**
 * Saves a round trip when a lock changes hands within a process: a release and the request right behind it become one
 * statement, which is sent in the async context of the release. All other requests for the lock wait until the release
 * has ended, since they might overtake it on another connection.
 */
import { nextTick } from '../../base/time/next-tick.js';
import { within } from '../../base/time/time-limit.js';

/** The token that asks for the lock right behind a release. */
export interface Successor {
  readonly token: string;
  readonly ttl: number;
}

/** The ways to release a lock. */
export interface Handover {
  /** The only token that may take over the lock. Undefined: the first one that asks may. */
  readonly heir: string | undefined;
  /** Passes the lock on in one atomic step. Resolves to the fence, or to undefined if nothing has changed. */
  pass(successor: Successor): Promise<number | undefined>;
  /** Releases the lock without a successor. Resolves to whether it was held. */
  release(): Promise<boolean>;
  /**
   * Removes a holder of a shared lock. This may overtake earlier releases, and so share their batch. If it resolves to
   * false, `release` follows.
   */
  releaseShared?: (() => Promise<boolean>) | undefined;
}

/** A release in flight. */
class PendingRelease {
  /** Resolves to whether the lock was held. */
  readonly released: Promise<boolean>;
  readonly #timeout: number;
  #settled: Promise<unknown> | undefined;
  readonly #heir: string | undefined;
  /** Whether a request may still join the release. */
  #isOpen = true;
  #successor: Successor | undefined;
  #fence: number | undefined;

  constructor(handover: Handover, timeout: number) {
    this.#timeout = timeout;
    this.#heir = handover.heir;
    this.released = this.#carryOut(handover);
  }

  async #carryOut({ pass, release }: Handover): Promise<boolean> {
    // A request of the same tick may join.
    await new Promise<void>((resolve) => nextTick(resolve));
    this.#isOpen = false;
    this.#fence = this.#successor && (await pass(this.#successor));
    return this.#fence !== undefined || release();
  }

  /** Resolves to the fence if the lock was passed to this successor. */
  async join(successor: Successor): Promise<number | undefined> {
    const mayTakeOver = (this.#heir ?? successor.token) === successor.token;
    if (this.#isOpen && !this.#successor && mayTakeOver) {
      this.#successor = successor;
      await this.released;
      return this.#fence;
    }
    return this.settled();
  }

  /** Resolves once the release has ended or failed. Waits no longer than the time limit: the connection may be dead. */
  async settled(): Promise<undefined> {
    this.#settled ??= within(this.#timeout, 'no answer', this.released, 'idle').catch(() => {});
    await this.#settled;
  }
}

export class Relay {
  readonly #timeout: number;
  /** The latest release in flight, by the key of the lock. */
  readonly #pending = new Map<string, PendingRelease>();
  #waiting = 0;

  /** @param timeout how long a release may delay the requests behind it, in milliseconds. */
  constructor(timeout: number) {
    this.#timeout = timeout;
  }

  /** How many requests wait for a release, and so use no connection. */
  get waiting(): number {
    return this.#waiting;
  }

  isReleasing(key: string): boolean {
    return this.#pending.has(key);
  }

  /** Resolves to whether the lock was held. */
  async release(key: string, handover: Handover): Promise<boolean> {
    // A releases the lock and reserves it for B, while B stops waiting and sends a release, too. On another connection,
    // B's release might overtake A's, and the lock would be reserved for a token that has left.
    const previous = this.#pending.get(key);
    const release = async () => {
      const wasShared = handover.releaseShared?.();
      // Even if this one fails, it must end after the previous one: later requests wait only for the latest release.
      if (previous) await Promise.allSettled([wasShared, this.#waitFor(previous.settled())]);
      return (wasShared && (await wasShared)) || handover.release();
    };
    const pending = new PendingRelease({ ...handover, release }, this.#timeout);
    this.#pending.set(key, pending);
    try {
      return await pending.released;
    } finally {
      if (this.#pending.get(key) === pending) this.#pending.delete(key);
    }
  }

  /** Resolves to the fence if a release passes the lock to this request. If not, the request must be sent. */
  join(key: string, successor: Successor): Promise<number | undefined> | undefined {
    const pending = this.#pending.get(key);
    return pending && this.#waitFor(pending.join(successor));
  }

  /** Resolves once no release is in flight that a request could overtake. Undefined if there is none now. */
  settled(key: string): Promise<void> | undefined {
    const pending = this.#pending.get(key);
    return pending && this.#waitFor(pending.settled());
  }

  async #waitFor<T>(release: Promise<T>): Promise<T> {
    this.#waiting += 1;
    try {
      return await release;
    } finally {
      this.#waiting -= 1;
    }
  }
}
