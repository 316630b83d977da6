/**
 * Locks in a collection of MongoDB.
 *
 * @module dlock-js/mongodb
 */
import type { Attempt, LockStore, News, Query } from '../../store.js';
import { CasLocks, type LockSnapshot } from '../shared/cas/cas-locks.js';
import { readOptions, type StoreOptions } from '../shared/options.js';
import { readableId } from '../shared/readable-id.js';
import { unexpected } from '../shared/replies.js';
import { checkRequest } from '../shared/requests.js';
import { checkCollection, type MongoCollection } from './collection.js';
import {
  documentOf,
  ensure,
  ensureWatched,
  free,
  heldFor,
  type LockDocument,
  lockIn,
  takeIfFree,
} from './document.js';
import { WakeUpStream } from './stream.js';

export type { MongoCollection };

/** The options of a {@link MongoStore}. */
export interface MongoStoreOptions extends StoreOptions {}

/** Returns the indexes for `createIndexes()` of the collection. With them, MongoDB deletes unused locks after a day. */
export function indexes(): { key: { ends: 1 }; name: string; expireAfterSeconds: number }[] {
  return [{ key: { ends: 1 }, name: 'dlock_unused', expireAfterSeconds: 24 * 3_600 }];
}

/** The types of the answers, whatever types the client, the database or the collection asks for. */
const plainValues = { promoteValues: true, promoteLongs: true, useBigInt64: false, raw: false };

/** A grant must survive a failover, whatever write concern the client, the database or the collection has. */
const options = { ...plainValues, writeConcern: { w: 'majority' } } as const;

/** The server opens a change stream only with this read concern, and a client may have another. */
const watching = { ...plainValues, readConcern: { level: 'majority' } } as const;

/** Options to return the changed document, with the time of the server, but without its wake-ups. */
const returnLock = {
  ...options,
  upsert: true,
  returnDocument: 'after',
  projection: { now: '$$NOW', fence: 1, ends: 1, token: 1, holders: 1, queue: 1 },
};

/**
 * Locks shared by everything that uses the same collection. Needs MongoDB 5 or later. On a replica set, the store wakes
 * waiting processes; on a single server, they poll.
 *
 * The store never closes the client.
 *
 * ```ts
 * const store = new MongoStore(client.db().collection('dlock_locks'));
 * ```
 */
export class MongoStore implements LockStore {
  readonly ttl: number;
  readonly timeout: number;
  /** Keeps the expiry within the range of a date. */
  readonly maxTtl = 2 ** 52;
  readonly #collection: MongoCollection;
  readonly #calls: WakeUpStream;
  readonly #locks: CasLocks;

  /** @throws TypeError or RangeError if `collection` is not a collection, or for invalid options. */
  constructor(collection: MongoCollection, options?: MongoStoreOptions) {
    const { ttl, timeout } = readOptions('MongoStore', options, { maxTtl: this.maxTtl });
    checkCollection(collection);
    this.ttl = ttl;
    this.timeout = timeout;
    this.#collection = collection;
    this.#calls = new WakeUpStream((pipeline) => collection.watch(pipeline, watching), timeout);
    const find = async (name: string) => {
      const update = this.#calls.isWatched(readableId(name)) ? ensureWatched : ensure;
      return this.#swappable(await this.#find(name, update));
    };
    this.#locks = new CasLocks(timeout, find, () => this.#calls.mailbox);
  }

  async acquire(name: string, token: string, ttl: number, patience?: number): Promise<Attempt> {
    checkRequest('acquire', token, ttl);
    // A caller with `patience` gets a place in the queue instead.
    const isWatched = patience === undefined && this.#calls.isWatched(readableId(name));
    const lock = await this.#find(name, takeIfFree(token, Math.ceil(ttl), isWatched));
    if (lock.token === token && lock.ends > lock.now) return { granted: true, fence: lock.fence };
    return this.#locks.acquire(name, token, ttl, 1, patience, this.#swappable(lock));
  }

  acquireShared(
    name: string,
    token: string,
    ttl: number,
    limit: number,
    patience?: number,
  ): Promise<Attempt> {
    return this.#locks.acquire(name, token, ttl, limit, patience);
  }

  async extend(name: string, token: string, ttl: number): Promise<boolean> {
    checkRequest('extend', token, ttl);
    const extended = this.#update(heldBy(name, token), [{ $set: heldFor(token, Math.ceil(ttl)) }]);
    return (await extended) || this.#locks.extend(name, token, ttl);
  }

  async release(name: string, token: string, heir?: string): Promise<boolean> {
    checkRequest('release', token, 0);
    // Without a queue, nobody waits for the lock or watches it.
    const withoutQueue = { ...heldBy(name, token), queue: null };
    const isFreed = heir === undefined && (await this.#update(withoutQueue, free));
    return isFreed || this.#locks.release(name, token, heir);
  }

  async record(
    query: Query,
    name: string,
    token: string,
    heir: string,
    ttl: number,
  ): Promise<boolean> {
    const change = [{ $set: heldFor(heir, Math.ceil(ttl)) }];
    return isFound(await query('updateOne', [heldBy(name, token), change]));
  }

  /**
   * Returns the transaction of a session, for `run.recordIn` in the body of `once`:
   *
   * ```ts
   * await run.recordIn(store.transactionOf(session));
   * ```
   */
  transactionOf(session: object): Query {
    return (_, [filter, change]) =>
      this.#collection.updateOne(filter as object, change as object, { ...plainValues, session });
  }

  async watch(name: string, wake: (news?: News) => void): Promise<AsyncDisposable> {
    const watch = await this.#calls.watch(readableId(name), wake);
    try {
      await this.#find(name, ensureWatched);
      return watch;
    } catch (error) {
      await watch[Symbol.asyncDispose]();
      throw error;
    }
  }

  async #update(filter: object, change: object): Promise<boolean> {
    return isFound(await this.#collection.updateOne(filter, change, options));
  }

  /** Updates the document of the lock, or creates it, and resolves to the result. */
  async #find(name: string, update: object[]): Promise<LockDocument & { now: Date }> {
    const ask = () =>
      this.#collection.findOneAndUpdate({ _id: readableId(name) }, update, returnLock);
    // If two processes create the document at once, one gets a duplicate key error (11000).
    const lock = await ask().catch((error) => {
      if (Object(error).code === 11000) return ask();
      throw error;
    });
    if (!(Object(lock).now instanceof Date)) throw unexpected(lock);
    return lock as LockDocument & { now: Date };
  }

  #swappable({ now, ...document }: LockDocument & { now: Date }): LockSnapshot {
    const { _id, fence = 0 } = document;
    const lock = lockIn(document);
    // In a filter, null also matches a missing field.
    const none = { fence: null, token: null, holders: null, queue: null };
    const asFound = { ...none, ...document };
    const swap = async (fence: number) => {
      const next = documentOf(_id, lock, fence, now.getTime());
      return isFound(
        await this.#collection.replaceOne(asFound, next, { ...options, ignoreUndefined: true }),
      );
    };
    return { lock, now: now.getTime(), fence, swap };
  }
}

/** A filter for a lock that this token holds exclusively. */
function heldBy(name: string, token: string): object {
  return { _id: readableId(name), token, $expr: { $gt: ['$ends', '$$NOW'] } };
}

/** Whether an update has found its document. */
function isFound(result: unknown): boolean {
  const { matchedCount } = Object(result);
  if (matchedCount !== 0 && matchedCount !== 1) throw unexpected(matchedCount);
  return matchedCount === 1;
}
