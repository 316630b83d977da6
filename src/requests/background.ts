/** Tracks the background work that may still take or release a lock, so that `settled` can wait for it. */
import type { LockStore } from '../store.js';

const works = new WeakMap<LockStore, Set<Promise<void>>>();

/** Keeps track of `work`, which must never reject, until it ends. */
export function inBackground(store: LockStore, work: Promise<void>): Promise<void> {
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
