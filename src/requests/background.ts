/** Tracks the background work that may still take or release a lock, so that `settled` can wait for it. */
import { idlePause } from '../base/time/clock.js';
import type { LockStore } from '../store.js';

const works = new WeakMap<LockStore, Set<Promise<unknown>>>();
/** How often `settled` has ended for each store. */
const settlings = new WeakMap<LockStore, number>();

/** Keeps track of `work`, which must never reject, until it ends. */
export function inBackground<T>(store: LockStore, work: Promise<T>): Promise<T> {
  const ofStore = works.get(store) ?? new Set();
  works.set(store, ofStore.add(work));
  void work.then(() => ofStore.delete(work));
  return work;
}

/** Resolves once there is no background work left, including any that began in the meantime. */
export async function backgroundEnded(store: LockStore): Promise<void> {
  const ofStore = works.get(store);
  while (ofStore?.size) await Promise.all(ofStore);
}

/** Begins optional work after `ms` milliseconds, unless `settled` ends first. The application may then have closed its client. */
export async function unlessSettled(
  store: LockStore,
  ms: number,
  begin: () => void,
): Promise<void> {
  const before = settlings.get(store);
  await idlePause(ms);
  if (settlings.get(store) === before) begin();
}

export function noteSettled(store: LockStore): void {
  settlings.set(store, (settlings.get(store) ?? 0) + 1);
}
