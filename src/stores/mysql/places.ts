/**
 * The queue of a lock, in the same table as the locks. Each waiting token has a row, its place:
 * - `id`: the first half of the lock's id, and the first half of the token's hash
 * - `holder`: the token's hash
 * - `ends`: when the place expires
 * - `fence`: when the token began to wait
 */
import { unexpected } from '../shared/replies.js';
import { batch } from '../shared/sweep.js';
import { valuesOf } from './results.js';
import {
  type HashedRequest,
  indexHint,
  now,
  reservedFor,
  type Statement,
  type Statements,
} from './statements.js';

/** Half of a hash, in hexadecimal digits. */
const half = 32;

/** The id of the row that is the token's place. */
export function placeOf({ id, holder }: HashedRequest): string {
  return id.slice(0, half) + holder.slice(0, half);
}

/** The lowest and the highest id that the lock and its places can have. */
export const rangeOf = (id: string) =>
  ['0', 'f'].map((digit) => id.slice(0, half).padEnd(64, digit));

/** A lock and its queue, as a token sees them. */
export interface QueueView {
  /** The time of the server, in microseconds. */
  readonly now: number;
  /** For how many milliseconds the lock has been free; negative: in how many it will be. */
  readonly freeFor: number;
  /** Whether the lock is marked: its release then reserves it for the queue. */
  readonly isAwaited: boolean;
  /** The fence of this token if it holds the lock, or else 0. */
  readonly fence: number;
  /** How many other tokens wait. */
  readonly others: number;
  /** How many waiting tokens are ahead of this token. */
  readonly ahead: number;
  readonly hasPlace: boolean;
  /** How many places of other tokens have expired. */
  readonly expired: number;
}

/** Reads the result of {@link readQueue}. */
export function viewOf(answer: unknown): QueueView {
  const numbers = String(valuesOf(answer)[0]).split(' ').map(Number);
  const [now = 0, ends = 0, fence = 0, others = 0, ahead = 0, places = 0, expired = 0] = numbers;
  if (numbers.length !== 7 || !numbers.every(Number.isSafeInteger)) throw unexpected(answer);
  const elapsed = (now - Math.abs(ends)) / 1_000;
  // A release just after `now` happened while this statement ran. A much later one means that the clock was set back.
  const sinceRelease = elapsed > -reservedFor ? Math.max(0, elapsed) : Infinity;
  const freeFor = ends > now ? elapsed : sinceRelease;
  const isAwaited = Math.abs(ends) % 1_000 === 1;
  return { now, freeFor, isAwaited, fence, others, ahead, hasPlace: places > 0, expired };
}

/**
 * Reads a lock and its queue, without locking any row. The result is one text of numbers, since clients return several
 * columns in different forms.
 *
 * Each line of the SELECT gives one number. The values for its `?` are in parentheses:
 * 1. the server's time
 * 2. `ends` of the lock, or 0 if it has no row (`id`)
 * 3. the fence if the token holds the lock, or else 0 (`id`, `holder`)
 * 4. how many other tokens wait (`id`, `place`)
 * 5. how many of them began to wait before this token (`id`, `place`, `since`)
 * 6. 1 if the token has a place, or else 0 (`place`)
 * 7. how many places of other tokens have expired (`id`, `place`)
 *
 * The last two values are the range of ids that covers the lock and its places.
 *
 * @param since when the token began to wait.
 */
export function readQueue({ table }: Statements, request: HashedRequest, since: number): Statement {
  const { id, holder } = request;
  const place = placeOf(request);
  const isOther = 'id NOT IN (UNHEX(?), UNHEX(?))';
  const waits = `ends > ${now} AND ${isOther}`;
  const text = `SELECT ${indexHint(table)} CONCAT_WS(' ', ${now},
  COALESCE(SUM(IF(id = UNHEX(?), ends, 0)), 0),
  COALESCE(SUM(IF(id = UNHEX(?) AND holder = UNHEX(?) AND ends > ${now}, fence, 0)), 0),
  COALESCE(SUM(${waits}), 0),
  COALESCE(SUM(${waits} AND fence < ?), 0),
  COALESCE(SUM(id = UNHEX(?)), 0),
  COALESCE(SUM(ends <= ${now} AND ${isOther}), 0)) AS seen
FROM ${table} WHERE id BETWEEN UNHEX(?) AND UNHEX(?)`;
  const values = [id, id, holder, id, place, id, place, since, place, id, place, ...rangeOf(id)];
  return { text, values };
}

/**
 * Adds a place to the queue, or renews it without changing its rank. Returns when the token began to wait.
 *
 * @param life for how many milliseconds the place is kept.
 * @param since when the token began to wait, so that a removed place comes back with its rank. For a new token, any
 * time in the future.
 */
export function join(
  { table, setLockTimeout }: Statements,
  request: HashedRequest,
  life: number,
  since: number,
): Statement {
  const text = `${setLockTimeout}INSERT INTO ${table} (id, holder, ends, fence)
VALUES (UNHEX(?), UNHEX(?), ${now} + ? * 1000, LAST_INSERT_ID(LEAST(${now}, ?)))
ON DUPLICATE KEY UPDATE fence = LAST_INSERT_ID(fence), ends = VALUES(ends)`;
  return { text, values: [placeOf(request), request.holder, life, since], mustCommit: true };
}

/**
 * Whether the process of a place counts as dead: its place has expired, or it began to wait before a time (`?`) and so
 * should have taken the free lock first.
 */
const isDead = `(fence < ? OR ends <= ${now})`;

/** Returns the ids of a lock's dead places, at most a batch, without locking any row. */
export function deadPlaces({ table }: Statements, { id }: HashedRequest, since: number): Statement {
  const text = `SELECT ${indexHint(table)} HEX(id) AS id FROM ${table}
WHERE id BETWEEN UNHEX(?) AND UNHEX(?) AND id <> UNHEX(?) AND ${isDead} LIMIT ${batch}`;
  return { text, values: [...rangeOf(id), id, since] };
}

/**
 * Removes places. Each place other than the token's own must still be dead: an expired one may have been renewed since.
 *
 * @param since as for {@link deadPlaces}.
 */
export function removePlaces(
  { table, setLockTimeout }: Statements,
  request: HashedRequest,
  places: readonly string[],
  since: number,
): Statement {
  const list = places.map(() => 'UNHEX(?)').join(', ');
  const text = `${setLockTimeout}DELETE ${indexHint(table)} FROM ${table}
WHERE id IN (${list}) AND (id = UNHEX(?) OR ${isDead})`;
  return { text, values: [...places, placeOf(request), since] };
}
