/** Acquires a lock that `add` has not taken, or that other processes wait for. */
import type { Attempt } from '../../store.js';
import { atLeast, type Items, lifetimeOf, maxRounds, tooManyRounds } from './items.js';
import type { Queues } from './queues.js';
import { idOf, reservationFor, type Snapshot } from './snapshot.js';

/** A call of `acquire`. */
interface Request {
  readonly name: string;
  readonly key: string;
  readonly token: string;
  readonly ttl: number;
  /** 0 if the caller does not wait. */
  readonly patience: number;
  /** Whether the caller waits, and knows that the lock has a queue. */
  readonly isAwaited: boolean;
}

/** When to ask again for a lock that is free, but left to another process, in milliseconds. */
const retryIfFree = 5;

/** Reads the lock and its queue, and takes the lock or a place. Starts again if either item changes meanwhile. */
export async function acquireInOrder(
  items: Items,
  queues: Queues,
  request: Request,
): Promise<Attempt> {
  const { name, token, patience } = request;
  let refusal: Attempt | undefined;
  for (let round = 0; round < maxRounds; round++) {
    const seen = await queues.read(name);
    if (mayTake(queues, request, seen)) {
      if (await take(items, request, seen)) return { granted: true };
      continue;
    }
    refusal = refusalOf(seen);
    if (patience === 0) return refusal;
    const place = await queues.join(name, idOf(token), seen);
    // The refusal stands even if the server does not store the queue.
    if (place === 'failed') return refusal;
    if (place !== 'changed') return { ...refusal, ...place };
  }
  return refusal ?? tooManyRounds();
}

/**
 * Whether the lock is reserved for this request, or is free and need not be left to another process. If an earlier
 * request of the token has taken the lock, it is written again, since the lease may count from this request.
 */
function mayTake(queues: Queues, { token, isAwaited }: Request, seen: Snapshot): boolean {
  const id = idOf(token);
  if (seen.lock) return seen.lock.value === token || seen.lock.value === reservationFor(id);
  return !isAwaited || queues.mayTake(id, seen);
}

function take(items: Items, { key, token, ttl }: Request, { lock }: Snapshot): Promise<boolean> {
  return lock
    ? items.cas(key, token, atLeast(ttl, lock), lock)
    : items.add(key, token, lifetimeOf(ttl));
}

function refusalOf({ lock, holder }: Snapshot): Attempt {
  return { granted: false, holder: holder.slice(0, 8), retryAfter: lock ? undefined : retryIfFree };
}
