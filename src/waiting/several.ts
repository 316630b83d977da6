/** Tries several locks together, for a caller of `acquireAll` that already has the locks before them. */
import { onAbort } from '../base/abort.js';
import { now } from '../base/clock.js';
import { attempt, publishAbandoned } from '../lease/attempt.js';
import type { HeldLease } from '../lease/lease.js';
import { LocalLock } from '../lease/local-locks.js';
import type { ResolvedOptions } from '../lease/options.js';
import type { LockStore } from '../store.js';
import { type Ending, mostTogether, stalledAfter, takeInOrder } from './in-order.js';
import { Sleep } from './sleep.js';
import { wasPausedSince } from './waiter.js';

/**
 * The names from the index `from` on that may be tried together. They end before a lock that this process holds or
 * waits for, since a try would overtake its callers.
 */
export function namesToTry(
  store: LockStore,
  names: readonly string[],
  from: number,
  options: ResolvedOptions,
): string[] {
  const last = Math.min(names.length, from + mostTogether(store, options));
  let end = from;
  while (end < last && !LocalLock.find(store, names[end] as string)) end += 1;
  return names.slice(from, end);
}

/**
 * Passes the leases to `keep`, up to the first refusal. The others are released: a caller that kept them while it waits
 * for an earlier lock could deadlock. Once `wait` is over, an answer that has stalled is no longer awaited.
 */
export async function tryTogether(
  store: LockStore,
  names: readonly string[],
  options: ResolvedOptions,
  keep: (lease: HeldLease) => void,
): Promise<Ending> {
  const { signal, wait } = options;
  const start = now();
  const sleep = new Sleep(Math.max(wait, stalledAfter));
  const stopListening = signal && onAbort(signal, () => sleep.end());
  const answers = names.map((name) =>
    attempt({ store, name }, options).catch((error) => {
      if (wasPausedSince(start, options)) return undefined;
      throw error;
    }),
  );
  let kept = 0;
  const take = (lease: HeldLease) => {
    keep(lease);
    kept += 1;
    return true;
  };
  try {
    const ending = await takeInOrder(store, answers, take, sleep.over);
    signal?.throwIfAborted();
    return ending;
  } catch (error) {
    publishAbandoned(
      (names[kept] ?? names.at(-1)) as string,
      options,
      start,
      signal?.aborted ? 'abort' : 'store-error',
    );
    throw error;
  } finally {
    sleep.end();
    stopListening?.();
  }
}
