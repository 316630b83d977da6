/** Requests for locks that have a queue or are shared, and what this store remembers of its places in the queues. */
import { clock } from '../../base/time/clock.js';
import type { Attempt } from '../../store.js';
import { sha256 } from '../shared/sha256.js';
import { booleanColumn, numberOf, type Row, timeOf } from './answers.js';
import type { Successor } from './relay.js';
import { nobody } from './statements.js';
import type { Table } from './table.js';

export interface AcquireRequest {
  /** The key of the lock. */
  readonly key: string;
  /** The name of the lock, for people who read the table. */
  readonly shownName: string;
  readonly token: string;
  readonly ttl: number;
  readonly limit: number;
}

/** Stands for a token in the queue: a process that knows the token itself could release its lock. */
export function idOf(token: string): string {
  return sha256(token).slice(0, 32);
}

/** What this store knows of a waiting token. The times are by the monotonic clock. */
interface Place {
  /** When to renew the place on the server. */
  readonly renewAt: number;
  /**
   * Until this time, the token counts as the first in the queue, and only tries to take a lock that is reserved for it.
   */
  readonly firstUntil: number;
  /** When the lease of the holder, or a reservation, expires. */
  readonly freeAt: number;
}

const newPlace: Place = { renewAt: -Infinity, firstUntil: -Infinity, freeAt: Infinity };
/** After how many milliseconds a token that counts as the first reads the queue again. */
const firstFor = 100;

export class Queue {
  readonly #table: Table;
  /** The places of this store, by the key of the lock and the token. */
  readonly #places = new Map<string, Place>();

  constructor(table: Table) {
    this.#table = table;
  }

  /** Whether the token has a place or a reservation, as far as this store knows. */
  has(key: string, token: string): boolean {
    return this.#places.has(key + token);
  }

  forget(key: string, token: string): void {
    if (this.#places.size > 0) this.#places.delete(key + token);
  }

  /** Remembers that a release reserves the lock for this token, which will ask for it next. */
  reserved(key: string, heir: string): void {
    this.#places.set(key + heir, { ...newPlace, firstUntil: Infinity });
  }

  /**
   * Passes the lock from one token to another, or takes up a reservation.
   *
   * @param from the token that holds the lock, or the reservation as it is in the table.
   * @param id the id of the token in `to`, if it may overtake the queue.
   * @returns the fence; undefined: nothing has changed.
   */
  async pass(key: string, from: string, to: Successor, id = ''): Promise<number | undefined> {
    const [row] = await this.#table.run('relay', key, from, to.token, id, `${to.ttl}`);
    if (!row) return undefined;
    this.forget(key, to.token);
    return numberOf(row.fence);
  }

  /** Takes the lock if it is reserved for the token. */
  takeReserved(key: string, successor: Successor): Promise<number | undefined> {
    const id = idOf(successor.token);
    return this.pass(key, `>${id}`, successor, id);
  }

  /**
   * Takes the lock, or else takes or keeps a place in its queue.
   *
   * @param patience within how many milliseconds the caller will ask again; 0: the caller does not wait.
   * @param mailbox the channel on which this store is notified. Undefined: the caller polls. Then the store first reads
   * the queue, which writes nothing, and goes on only if the token may be able to take the lock.
   */
  async acquire(request: AcquireRequest, patience: number, mailbox?: string): Promise<Attempt> {
    const { key, token } = request;
    const place = key + token;
    const known = this.#places.get(place) ?? newPlace;
    const asksAt = clock.monotonic();
    if (request.limit === 1 && asksAt < known.firstUntil) {
      // If the answer is lost, the next request must find out whether the token holds the lock.
      this.#places.set(place, { ...known, firstUntil: -Infinity });
      const fence = await this.takeReserved(key, request);
      if (fence !== undefined) return this.#granted(request, fence);
      if (!mailbox && asksAt < known.renewAt) {
        this.#places.set(place, known);
        const retryAfter = known.freeAt - asksAt;
        return { granted: false, retryAfter, placeFor: 2 * patience, ahead: 0 };
      }
    }
    if (!mailbox && asksAt < known.renewAt) {
      const [seen] = await this.#table.run('readPlace', key, idOf(token));
      if (seen) return this.#refused(request, { ...seen, kept: 2 * patience }, known.renewAt);
    }
    // The place of a process that polls is due for renewal after `patience`. The request that renews it may come up to
    // `2 * patience` later, since each refusal gives that time as `placeFor`.
    const keptFor = mailbox ? patience : 3 * patience;
    const row = await this.#takeOrJoin(request, keptFor, mailbox ?? nobody);
    if (booleanColumn(row?.granted)) return this.#granted(request, numberOf(row?.fence));
    return this.#refused(request, row, asksAt + patience, mailbox);
  }

  /** Takes the lock, or a place in its queue. */
  async #takeOrJoin(
    request: AcquireRequest,
    keptFor: number,
    mailbox: string,
  ): Promise<Row | undefined> {
    const { key, shownName, token, ttl, limit } = request;
    const most = Math.min(limit, Number.MAX_SAFE_INTEGER);
    const values = [idOf(token), `${ttl}`, `${most}`, `${keptFor}`, mailbox];
    const operation = limit > 1 && keptFor === 0 ? 'acquireShared' : 'acquireQueued';
    const ask = () => this.#table.run(operation, key, shownName, token, ...values);
    // No row: another process created the row of the lock at the same moment, and the statement could not see it yet.
    return (await ask())[0] ?? (await ask())[0];
  }

  #granted({ key, token }: AcquireRequest, fence: number): Attempt {
    this.forget(key, token);
    return { granted: true, fence };
  }

  #refused(
    { key, token }: AcquireRequest,
    row: Row = {},
    renewAt: number,
    mailbox?: string,
  ): Attempt {
    const [retryAfter, placeFor] = [timeOf(row.delay), timeOf(row.kept ?? null)];
    const refusal = { granted: false, retryAfter, placeFor } as const;
    if (placeFor === undefined) return refusal;
    if (mailbox) {
      this.#places.set(key + token, newPlace);
      return refusal;
    }
    const ahead = numberOf(row.ahead);
    const present = clock.monotonic();
    const freeAt = present + (retryAfter ?? Infinity);
    const firstUntil = ahead === 0 ? Math.min(present + firstFor, freeAt) : -Infinity;
    this.#places.set(key + token, { renewAt, firstUntil, freeAt });
    return { ...refusal, ahead };
  }
}
