/**
 * Remembers the requests that are being given back after a failure or an abort, until the store answers their
 * release. The store may refuse a lock only because such a request holds it.
 */
import type { LockStore } from '../store.js';

type Requests = Set<{ readonly name: string }>;

const requests = new WeakMap<LockStore, Requests>();

export function unreleasedOf(store: LockStore): Requests {
  const unreleased = requests.get(store) ?? new Set();
  requests.set(store, unreleased);
  return unreleased;
}
