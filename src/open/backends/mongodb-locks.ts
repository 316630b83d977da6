/**
 * The collection of an opened store on MongoDB. The driver opens a connection for each request that finds the others
 * busy, and fails that request if the server refuses. So a pool of Dlock lets through only as many requests at once as
 * the driver has connections. To get another one, it sends a ping while all of them are busy.
 */
import type { Collection, Db, MongoClient } from 'mongodb';
import { clock } from '../../base/time/clock.js';
import type { MongoCollection } from '../../stores/mongodb/index.js';
import { abortAfter } from '../../stores/shared/abort-after.js';
import { graceOf, type PooledConnection } from '../../stores/shared/pool/connection.js';
import { Pool } from '../../stores/shared/pool/index.js';
import { generousSizes } from '../../stores/shared/pool/settings.js';
import type { Probe } from '../backend.js';
import { LoginWindow } from './mongodb-logins.js';

/** MongoDB's code for a server that is not the primary. */
const notWritablePrimary = 10107;

/** For how many milliseconds all watches share one try for a second connection. */
const sparePause = 1_000;

/** Taken before a test can replace it: see `clock.ts`. */
const { setImmediate } = globalThis;

export class MongoLocks implements MongoCollection, Probe {
  /** `MongoStore` reads the client's settings and state from it. */
  readonly db: Db;
  readonly #collection: MongoCollection;
  readonly #timeout: number;
  readonly #connectTimeout: number;
  readonly #logins: LoginWindow;
  readonly #pool: Pool<PooledConnection>;
  /** The last try for a second connection. `until` is by the monotonic clock. */
  #spare: { readonly opened: Promise<void>; readonly until: number } | undefined;

  constructor(
    client: MongoClient,
    collection: Collection,
    timeout: number,
    connectTimeout: number,
  ) {
    this.db = client.db(collection.dbName);
    this.#collection = collection;
    this.#timeout = timeout;
    this.#connectTimeout = connectTimeout;
    this.#logins = new LoginWindow(graceOf(timeout));
    const slot: PooledConnection = {
      // Requests that have just got their slots go first. Otherwise one of them would get the new connection.
      open: () => new Promise((resolve) => setImmediate(resolve)),
      ping: () => this.#logins.logIn(() => this.#hello()),
      judge: (error) => (this.isAnswer(error) ? 'working' : 'broken'),
    };
    const available = countIdle(client);
    // The pool at most doubles in one step, since a login costs the server more than a request.
    this.#pool = new Pool(() => slot, {
      ...generousSizes(client.options.maxPoolSize),
      growth: 1,
      timeout,
      connectTimeout,
      available,
      nextLoginAt: (inFlight) => this.#logins.nextLoginAt(inFlight),
    });
    // The driver keeps its connections while it is idle, so the pool keeps its last slot, too.
    this.#pool.countLocks(1);
  }

  findOneAndUpdate(filter: object, update: object[], options: object): Promise<unknown> {
    return this.#send(options, (options) =>
      this.#collection.findOneAndUpdate(filter, update, options),
    );
  }

  updateOne(filter: object, update: object, options: object): Promise<unknown> {
    return this.#send(options, (options) => this.#collection.updateOne(filter, update, options));
  }

  replaceOne(filter: object, next: object, options: object): Promise<unknown> {
    return this.#send(options, (options) => this.#collection.replaceOne(filter, next, options));
  }

  watch(pipeline: object[], options?: object): ReturnType<MongoCollection['watch']> {
    return this.#collection.watch(pipeline, options);
  }

  /** Resolves once the driver has a second connection. A change stream must not take the one that renewals need. */
  async ensureSpare(): Promise<void> {
    if (this.#pool.size > 1) return;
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

  /** Rejects unless the server is the primary. With `directConnection`, the driver stays with a former primary. */
  async ping(): Promise<void> {
    const { isWritablePrimary } = await this.#pool.use(() => this.#hello());
    if (isWritablePrimary) return;
    const fields = { name: 'MongoServerError', code: notWritablePrimary };
    throw Object.assign(new Error('the server is not the primary'), fields);
  }

  /** Whether the server sent this error over a working connection. A refused login leaves no such connection. */
  isAnswer(error: unknown): boolean {
    const { name, errorLabels = [] } = Object(error);
    const isFromServer = name === 'MongoServerError' || name === 'MongoWriteConcernError';
    return isFromServer && !errorLabels.includes('HandshakeError');
  }

  close(): Promise<unknown> {
    return this.#pool.close();
  }

  /**
   * The driver closes the connection of a request that is aborted. In a long queue, each request would get its connection
   * just before its time is up, and so cost a login. So the store's signal ends only the wait for a connection.
   */
  #send(
    options: { readonly signal?: AbortSignal },
    request: (options: object) => Promise<unknown>,
  ): Promise<unknown> {
    const send = () => abortAfter(this.#timeout, (signal) => request({ ...options, signal }));
    return this.#pool.use(() => this.#logins.observe(send()), undefined, options.signal);
  }

  #hello(): Promise<{ readonly isWritablePrimary?: unknown }> {
    return abortAfter(this.#connectTimeout, (signal) =>
      this.db.command({ hello: 1 }, { readPreference: 'primary', signal }),
    );
  }
}

/**
 * Follows the driver's idle connections. A change stream takes one, and after a failure the driver discards them all.
 */
function countIdle(client: MongoClient): () => number {
  const idle = new Set<string>();
  const idOf = (event: { address: string; connectionId: unknown }) =>
    `${event.address} ${event.connectionId}`;
  client.on('connectionCheckedIn', (event) => idle.add(idOf(event)));
  client.on('connectionCheckedOut', (event) => idle.delete(idOf(event)));
  client.on('connectionClosed', (event) => idle.delete(idOf(event)));
  client.on('connectionPoolCleared', ({ address }) => {
    for (const id of idle) if (id.startsWith(`${address} `)) idle.delete(id);
  });
  return () => idle.size;
}
