/** The watches of an opened store. They have connections of their own, and outlive the client on which they began. */
import type { LockStore, News } from '../index.js';

interface Watch {
  readonly name: string;
  readonly wake: (news?: News) => void;
  /** The watch on the current store. Undefined if it could not begin there; the caller then polls. */
  current: Promise<AsyncDisposable | undefined>;
}

export class Watches {
  readonly #all = new Set<Watch>();

  async add(store: LockStore, name: string, wake: Watch['wake']): Promise<AsyncDisposable> {
    const beginning = Promise.resolve(store.watch?.(name, wake));
    const watch = { name, wake, current: beginning.catch(() => undefined) };
    this.#all.add(watch);
    await beginning.catch(async (error) => {
      await this.#remove(watch);
      throw error;
    });
    return { [Symbol.asyncDispose]: () => this.#remove(watch) };
  }

  /**
   * Moves all watches to a new client's store. Then wakes each caller, since its lock may have been released while
   * nothing was listening.
   */
  moveTo(store: LockStore): void {
    for (const watch of this.#all) {
      end(watch).catch(() => {});
      watch.current = Promise.resolve(store.watch?.(watch.name, watch.wake)).catch(() => undefined);
      void watch.current.then(() => this.#all.has(watch) && watch.wake());
    }
  }

  /** Ends all watches. Never rejects. */
  close(): Promise<unknown> {
    return Promise.allSettled([...this.#all].map((watch) => this.#remove(watch)));
  }

  async #remove(watch: Watch): Promise<void> {
    if (this.#all.delete(watch)) await end(watch);
  }
}

async function end({ current }: Watch): Promise<void> {
  await (await current)?.[Symbol.asyncDispose]();
}
