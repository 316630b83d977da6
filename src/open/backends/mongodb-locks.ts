/**
 * The collection of an opened store on MongoDB. The driver opens a connection for each request that finds the others
 * busy, and fails that request if the server refuses. So a pool of Dlock lets through only as many requests at once as
 * the driver has connections. To get another one, it sends a ping while all of them are busy.
 */
import type { Collection, Db } from 'mongodb';
import { clock } from '../../base/clock.js';
import type { MongoCollection } from '../../stores/mongodb/index.js';
import { abortAfter } from '../../stores/shared/abort-after.js';
import type { PooledConnection } from '../../stores/shared/pool/connection.js';
import { Pool } from '../../stores/shared/pool/index.js';
import { generousSizes } from '../../stores/shared/pool/settings.js';
import type { Probe } from '../backend.js';

/** MongoDB's code for a server that is not the primary. */
const notWritablePrimary = 10107;

/** For how many milliseconds all watches share one try for a second connection. */
const sparePause = 1_000;

export class MongoLocks implements MongoCollection, Probe {
  /** `MongoStore` reads the client's settings and state from it. */
  readonly db: Db;
  readonly #collection: MongoCollection;
  readonly #connectTimeout: number;
  readonly #pool: Pool<PooledConnection>;
  /** The last try for a second connection. `until` is by the monotonic clock. */
  #spare: { readonly opened: Promise<void>; readonly until: number } | undefined;

  constructor(db: Db, collection: Collection, timeout: number, connectTimeout: number) {
    this.db = db;
    this.#collection = collection;
    this.#connectTimeout = connectTimeout;
    const place: PooledConnection = {
      ping: () => this.#hello(),
      judge: (error) => (this.isAnswer(error) ? 'working' : 'broken'),
    };
    // The driver opens only two connections at a time. A crowd of pings would wait there, ahead of the requests.
    this.#pool = new Pool(() => place, { ...generousSizes, growth: 1, timeout, connectTimeout });
  }

  findOneAndUpdate(filter: object, update: object[], options: object): Promise<unknown> {
    return this.#send(options, () => this.#collection.findOneAndUpdate(filter, update, options));
  }

  updateOne(filter: object, update: object, options: object): Promise<unknown> {
    return this.#send(options, () => this.#collection.updateOne(filter, update, options));
  }

  replaceOne(filter: object, next: object, options: object): Promise<unknown> {
    return this.#send(options, () => this.#collection.replaceOne(filter, next, options));
  }

  watch(pipeline: object[], options?: object): ReturnType<MongoCollection['watch']> {
    return this.#collection.watch(pipeline, options);
  }

  /** Resolves once the driver has a second connection. A change stream must not take the one that renewals need. */
  ensureSpare(): Promise<void> {
    if (!this.#spare || clock.monotonic() >= this.#spare.until) {
      this.#spare = { opened: this.#openSpare(), until: clock.monotonic() + sparePause };
    }
    return this.#spare.opened;
  }

  async #openSpare(): Promise<void> {
    let second: Promise<unknown> | undefined;
    await this.#pool.use(() => {
      const first = this.#hello();
      second = this.#hello();
      second.catch(() => {});
      return first;
    });
    await second;
  }

  /** With `directConnection`, the driver stays with a server that is no longer the primary. */
  async ping(): Promise<void> {
    const { isWritablePrimary } = await this.#pool.use(() => this.#hello());
    if (isWritablePrimary) return;
    const fields = { name: 'MongoServerError', code: notWritablePrimary };
    throw Object.assign(new Error('the server is not the primary'), fields);
  }

  /** A refused login is an answer too, but leaves no connection. */
  isAnswer(error: unknown): boolean {
    const { name, errorLabels = [] } = Object(error);
    const isFromServer = name === 'MongoServerError' || name === 'MongoWriteConcernError';
    return isFromServer && !errorLabels.includes('HandshakeError');
  }

  close(): Promise<unknown> {
    return this.#pool.close();
  }

  #send(
    options: { readonly signal?: AbortSignal },
    request: () => Promise<unknown>,
  ): Promise<unknown> {
    return this.#pool.use(request, undefined, options.signal);
  }

  #hello(): Promise<{ readonly isWritablePrimary?: unknown }> {
    return abortAfter(this.#connectTimeout, (signal) =>
      this.db.command({ hello: 1 }, { readPreference: 'primary', signal }),
    );
  }
}
