/**
 * Sends the requests of a MongoStore, with options that override those of the client, the database and the collection.
 */

import { lockNamed } from '../../base/arguments/names.js';
import { reasonOf } from '../../base/errors/errors.js';
import { refusedSetUp } from '../../base/errors/set-up.js';
import { abortAfter } from '../shared/abort-after.js';
import { noTransaction } from '../shared/no-transaction.js';
import { unexpected } from '../shared/replies.js';
import type { MongoCollection } from './collection.js';
import type { LockDocument } from './document.js';
import type { Stream } from './stream.js';

const plainValues = { promoteValues: true, promoteLongs: true, useBigInt64: false, raw: false };
export const reading = { ...plainValues, readPreference: 'primary' };

/** The options of a write. It waits for a majority, since a grant must survive a failover. */
const writing = { ...reading, ignoreUndefined: true, writeConcern: { w: 'majority' } };

/** The server opens a change stream only with this read concern. */
const watching = { ...reading, readConcern: { level: 'majority' } };

/** A document with the time of the server, but without its wake-ups. */
export const projection = {
  now: '$$NOW',
  fence: 1,
  ends: 1,
  token: 1,
  owner: 1,
  holders: 1,
  queue: 1,
};
const returnLock = { upsert: true, returnDocument: 'after', projection };

const unauthorized = 13;
const duplicateKey = 11000;

interface Server {
  readonly isWritable: boolean;
  /** Why the last check of the server has failed. */
  readonly error: unknown;
}

interface Database {
  readonly client: {
    readonly options?: { readonly maxPoolSize?: number; readonly waitQueueTimeoutMS?: number };
    /** Undocumented: what the client knows about each server. */
    readonly topology?: {
      readonly description?: { readonly servers?: ReadonlyMap<string, Server> };
    };
    connect(): Promise<unknown>;
  };
  command(command: object, options: object): Promise<{ readonly msg?: string }>;
}

/** The way from a collection to its database: in mongodb, in early versions of mongodb 6, and in mongoose. */
interface Parents {
  readonly db?: Database;
  readonly s?: { readonly db?: Database };
  readonly conn?: { readonly db?: Database; readonly readyState: number };
}

export class Requests {
  readonly #collection: MongoCollection & Parents;
  readonly #timeout: number;
  #isSharded: boolean | undefined;

  constructor(collection: MongoCollection, timeout: number) {
    this.#collection = collection;
    this.#timeout = timeout;
  }

  /**
   * Why requests get no answer, if the client is holding them back. mongoose does that until its connection is open,
   * and mongodb until it has a primary.
   */
  get obstacle(): string | undefined {
    const { conn } = this.#collection;
    if (conn && conn.readyState !== 1) {
      return 'this connection of mongoose is not open: connect it, or take the collection from the connection that you use';
    }
    const servers = [...(this.#database?.client?.topology?.description?.servers?.values() ?? [])];
    if (servers.length === 0 || servers.some(({ isWritable }) => isWritable)) return undefined;
    const error = servers.find(({ error }) => error)?.error;
    return `the client is not connected to a primary${error ? `: ${reasonOf(error)}` : ''}`;
  }

  /** How many connections the client may open to the primary. A pool without a limit counts as the default of 100. */
  get poolSize(): number {
    return this.#database?.client?.options?.maxPoolSize || 100;
  }

  /** For how many milliseconds the client waits for a free connection. */
  get longestPoolWait(): number {
    return this.#database?.client?.options?.waitQueueTimeoutMS || Infinity;
  }

  get #database(): Database | undefined {
    const { db, s, conn } = this.#collection;
    return db ?? s?.db ?? conn?.db;
  }

  /**
   * Updates the document of a lock, or creates it, and resolves to the result. `update` must be idempotent.
   *
   * @param token the token to which `update` grants the lock if that is free.
   */
  async upsert(
    _id: string,
    update: object[],
    token?: string,
  ): Promise<LockDocument & { now: Date }> {
    const ask = () =>
      this.#write((options) =>
        this.#collection.findOneAndUpdate({ _id }, update, { ...options, ...returnLock }),
      );
    let lock = await ask().catch((error) => {
      // Two processes have created the document at once.
      if (Object(error).code === duplicateKey) return ask();
      throw error;
    });
    if ('lastErrorObject' in Object(lock)) {
      throw new Error('MongoStore needs version 6 or later of mongodb, or 8 or later of mongoose');
    }
    // If the client has repeated the request, the server returns the saved document, without the projection.
    if (!('now' in Object(lock))) lock = await ask();
    if (!(Object(lock).now instanceof Date)) throw unexpected(lock);
    if (Object(lock)._id !== _id) {
      const error = new Error(
        `the collation of the collection cannot tell this lock from ${lockNamed(`${Object(lock)._id}`)}. Give the locks a collection without a collation`,
      );
      const hasGranted = token !== undefined && Object(lock).token === token;
      throw refusedSetUp('table-definition', error, hasGranted);
    }
    return lock as LockDocument & { now: Date };
  }

  /** Resolves to whether a document has matched the filter. */
  async update(filter: object, change: object, more?: object): Promise<boolean> {
    const send = (options: object) =>
      this.#collection.updateOne(filter, change, { ...options, ...more });
    return isFound(await this.#write(send));
  }

  /** Resolves to whether a document has matched the filter. */
  async replace(filter: object, next: LockDocument): Promise<boolean> {
    const send = (options: object) => this.#collection.replaceOne(filter, next, options);
    return isFound(await this.#write(send));
  }

  /** Updates in a transaction of the application, which has its own write concern and time limit. */
  async updateIn(session: object, filter: object, change: object): Promise<unknown> {
    if (!Object(session).inTransaction?.())
      throw noTransaction('call it inside the transaction, and pass its session to transactionOf');
    return this.#collection
      .updateOne(filter, change, { ...plainValues, session })
      .catch(throwWithoutTokens);
  }

  watch(pipeline: object[]): Stream {
    return this.#collection.watch(pipeline, watching);
  }

  /** Whether the server is a mongos. Undefined if the collection does not tell its database. */
  async isSharded(): Promise<boolean | undefined> {
    this.#isSharded ??= await abortAfter(this.#timeout, async (signal) => {
      const hello = await this.#database?.command({ hello: 1 }, { ...reading, signal });
      return hello && hello.msg === 'isdbgrid';
    });
    return this.#isSharded;
  }

  /**
   * Sends a write within the store's timeout. `maxTimeMS` ends the server's wait for a majority. The signal ends the
   * client's wait for a connection or an answer.
   */
  #write(send: (options: object) => Promise<unknown>): Promise<unknown> {
    const maxTimeMS = Math.min(Math.ceil(this.#timeout), 2 ** 31 - 1);
    return abortAfter(this.#timeout, (signal) =>
      this.#connected(() => {
        signal.throwIfAborted();
        return send({ ...writing, maxTimeMS, signal });
      }),
    ).catch(throwWithoutTokens);
  }

  /**
   * A client connects at its first request. If no server is up then, all later requests fail with a closed topology,
   * until `connect()` is called. A request also fails like that if the application closes the client meanwhile, but the
   * next one gets another error. So only a second failure leads to `connect()`, and a closed client stays closed.
   */
  async #connected(send: () => Promise<unknown>): Promise<unknown> {
    for (let failures = 0; failures < 2; failures++) {
      try {
        return await send();
      } catch (error) {
        if (Object(error).name !== 'MongoTopologyClosedError') throw error;
      }
    }
    await this.#database?.client.connect();
    return send();
  }
}

/** If a permission is missing, the server quotes the whole command. Its tokens must not reach a log. */
function throwWithoutTokens(error: unknown): never {
  const { name, code, codeName, message } = Object(error);
  if (code !== unauthorized) throw error;
  throw Object.assign(new Error(message.replace(/, .*/s, ', ... }')), { name, code, codeName });
}

/** Whether an update has found its document. */
export function isFound(result: unknown): boolean {
  const { matchedCount } = Object(result);
  if (matchedCount !== 0 && matchedCount !== 1) throw unexpected(matchedCount);
  return matchedCount === 1;
}
