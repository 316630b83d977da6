/** The document of a lock in MongoDB, and the atomic updates of it. */
import { isDeepStrictEqual } from 'node:util';
import { type Holder, type Place, QueuedLock, type WakeUp } from '../shared/cas/queued-lock.js';

type Entry<T> = T & { readonly token: string };

export interface LockDocument {
  readonly _id: string;
  /** The last fence that was granted. */
  readonly fence: number;
  /** When the last lease expires, or when the lock was released. An index deletes the document a day later. */
  readonly ends: Date;
  /** The token that holds the lock exclusively. Then `holders` is absent. */
  readonly token?: string;
  /** Who the exclusive holder is, for `dlock --status`: a text made by `ownerRecord`. */
  readonly owner?: string;
  /** The holders of a shared lock, and reservations. The times are in milliseconds since 1970. */
  readonly holders?: readonly Entry<Holder>[];
  /** The places in the queue. Set, but empty, if a process may be watching the lock without a place. */
  readonly queue?: readonly Entry<Place>[];
  /** The wake-ups of the last change. The change stream delivers them. */
  readonly calls?: readonly WakeUp[];
}

/** Creates a missing lock, and does not change an existing one. */
export const ensure = [{ $set: { ends: { $ifNull: ['$ends', '$$NOW'] } } }];

/** Marks the lock as watched: the next release then goes through the queue, and wakes all watchers. */
export const ensureWatched = [...ensure, { $set: { queue: { $ifNull: ['$queue', []] } } }];

/**
 * Gives the lock to a token if nobody holds it or waits for it.
 *
 * @param isWatched whether to mark the lock as watched if it is not free. A release may have removed that flag.
 */
export function takeIfFree(token: string, ttl: number, isWatched: boolean): object[] {
  // A missing field is less than any value.
  const isFree = { $and: [{ $lte: ['$ends', '$$NOW'] }, { $lte: ['$queue', []] }] };
  const micros = { $multiply: [{ $toLong: '$$NOW' }, 1_000] };
  const taken = {
    _id: '$_id',
    fence: { $max: [{ $add: ['$fence', 1] }, micros] },
    ...heldFor(token, ttl),
    queue: '$queue',
  };
  const watched = { $mergeObjects: ['$$ROOT', { queue: { $ifNull: ['$queue', []] } }] };
  return [{ $replaceWith: { $cond: [isFree, taken, isWatched ? watched : '$$ROOT'] } }];
}

export function heldFor(token: string, ttl: number): object {
  return { token: { $literal: token }, ends: endIn(ttl) };
}

export function endIn(ms: number): object {
  return { $add: ['$$NOW', ms] };
}

/** Frees a lock. It is a plain update, since a pipeline would be slower. */
export const free = { $unset: { token: '', owner: '' }, $currentDate: { ends: true } };

/** A filter for the document as it was read. In a filter, null also matches a missing field. */
export function unchanged(found: Partial<LockDocument>) {
  return { fence: null, token: null, holders: null, queue: null, ...found };
}

/**
 * If `next` only adds or renews one place, returns an update of that place alone. It succeeds even if other processes
 * have joined the queue since: if each replaced the document, only one of a crowd would succeed in each round trip. It
 * fails if the holders or the first place have changed, since the token may then get the lock.
 */
export function placeUpdate(
  found: LockDocument,
  next: LockDocument,
): [filter: object, update: object, options?: object] | undefined {
  const { queue: before = [], ...held } = found;
  const { queue: after = [], calls = [], ...heldNext } = next;
  if (calls.length > 0 || after.length < before.length) return undefined;
  const [place, another] = after.filter((each, index) => !isDeepStrictEqual(each, before[index]));
  if (!place || another || !isDeepStrictEqual(held, heldNext)) return undefined;
  const { token } = place;
  const { queue: _, ...sameHolders } = unchanged(found);
  const filter = { ...sameHolders, ...(before[0] && { 'queue.0.token': before[0].token }) };
  if (after.length > before.length) {
    return [
      { ...filter, 'queue.token': { $ne: token } },
      { $push: { queue: place }, $set: { calls } },
    ];
  }
  if (!before.some((each) => each.token === token)) return undefined;
  const own = { arrayFilters: [{ 'own.token': token }] };
  return [{ ...filter, 'queue.token': token }, { $set: { 'queue.$[own]': place, calls } }, own];
}

/** Converts a document to the state of its lock. */
export function lockIn({
  token,
  owner,
  fence,
  ends,
  holders,
  queue = [],
}: LockDocument): QueuedLock {
  const alone = token
    ? [{ token, fence, isAlone: true, end: ends.getTime(), ...(owner && { owner }) }]
    : [];
  return new QueuedLock(pairsOf<Holder>(holders ?? alone), pairsOf<Place>(queue));
}

function pairsOf<T>(entries: readonly Entry<T>[]): [string, T][] {
  return entries.map(({ token, ...rest }) => [token, rest as T]);
}

/** Converts the state of a lock to its document. */
export function documentOf(
  _id: string,
  { holders, queue, calls }: QueuedLock,
  fence: number,
  now: number,
): LockDocument {
  const all = Array.from(holders, toEntry);
  const [only] = all;
  const isExclusive = all.length === 1 && only?.isAlone && only.fence !== undefined;
  return {
    _id,
    fence,
    ends: new Date(Math.max(now, ...all.map(({ end }) => end))),
    ...(isExclusive
      ? { token: only.token, ...(only.owner && { owner: only.owner }) }
      : { holders: all }),
    ...(holders.size + queue.size > 0 && { queue: Array.from(queue, toEntry) }),
    calls,
  };
}

function toEntry<T>([token, rest]: [string, T]): Entry<T> {
  return { token, ...rest };
}
