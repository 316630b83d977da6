/** The watchers of the locks in a store that receives notifications. */
import { callBack } from '../../base/time/next-tick.js';
import type { News } from '../../store.js';

export type Wake = (news?: News) => void;

export class Watchers {
  readonly #wakes = new Map<string, Set<Wake>>();

  /** Whether no lock has a watcher. */
  get isEmpty(): boolean {
    return this.#wakes.size === 0;
  }

  /** Whether the lock has a watcher. */
  has(lock: string): boolean {
    return this.#wakes.has(lock);
  }

  /**
   * Adds a watcher until the result is disposed of.
   *
   * @param subscribe called for each watcher. Resolves once the store receives notifications about the lock.
   * @param unsubscribe called when the last watcher of the lock has gone.
   */
  async watch(
    lock: string,
    wake: Wake,
    subscribe: () => unknown = () => {},
    unsubscribe: () => void = () => {},
  ): Promise<AsyncDisposable> {
    const wakes = this.#wakes.get(lock) ?? new Set();
    this.#wakes.set(lock, wakes);
    // A new function each time, so that the Set keeps a `wake` that is passed twice.
    const own = (news?: News) => wake(news);
    wakes.add(own);
    const stop = async () => {
      if (!wakes.delete(own) || wakes.size > 0) return;
      this.#wakes.delete(lock);
      unsubscribe();
    };
    try {
      await subscribe();
      return { [Symbol.asyncDispose]: stop };
    } catch (error) {
      await stop();
      throw error;
    }
  }

  wake(lock: string, news?: News): void {
    for (const wake of this.#wakes.get(lock) ?? []) callBack(() => wake(news));
  }

  wakeAll(): void {
    for (const lock of this.#wakes.keys()) this.wake(lock);
  }
}
