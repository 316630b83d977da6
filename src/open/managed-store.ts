/** A store that owns its client. It connects for its first request, and again for the next one if that failed. */
import { outsideCallers } from '../base/context.js';
import { asyncDispose } from '../base/dispose.js';
import { within } from '../base/time-limit.js';
import { type LockStore, type Query, settled } from '../index.js';
import type { Connection, LoadedStore } from './backend.js';
import { connectTimeout } from './client.js';
import { redactError } from './redact.js';

type Method = 'acquire' | 'acquireShared' | 'extend' | 'release' | 'record' | 'watch';

/** The compiler reports a member that is added to `LockStore`, but not passed on here. */
export class ManagedStore implements Required<LockStore> {
  readonly ttl: LockStore['ttl'];
  readonly timeout: LockStore['timeout'];
  readonly maxTtl: LockStore['maxTtl'];
  readonly ordered: LockStore['ordered'];
  readonly limits: LockStore['limits'];
  readonly maxAttemptsInFlight: LockStore['maxAttemptsInFlight'];
  readonly sharesRefusals: LockStore['sharesRefusals'];
  readonly ownerLabel: LockStore['ownerLabel'];
  readonly acquire: LockStore['acquire'];
  readonly acquireShared: LockStore['acquireShared'];
  readonly extend: LockStore['extend'];
  readonly release: LockStore['release'];
  readonly record: LockStore['record'];
  readonly watch: LockStore['watch'];
  readonly #loaded: LoadedStore;
  readonly #secrets: readonly string[] | undefined;
  /** Watches have connections of their own, which closing the client would leave open. */
  readonly #watches = new Set<AsyncDisposable>();
  #connecting: Promise<Connection> | undefined;
  #connection: Connection | undefined;
  #closing: Promise<void> | undefined;
  #isClosed = false;

  constructor(loaded: LoadedStore, secrets?: readonly string[]) {
    const { template } = loaded;
    this.#loaded = loaded;
    this.#secrets = secrets;
    this.ttl = template.ttl;
    this.timeout = template.timeout;
    this.maxTtl = template.maxTtl;
    this.ordered = template.ordered;
    this.limits = template.limits;
    this.maxAttemptsInFlight = template.maxAttemptsInFlight;
    this.sharesRefusals = template.sharesRefusals;
    this.ownerLabel = template.ownerLabel;
    this.acquire = this.#forward('acquire');
    this.acquireShared = this.#forward('acquireShared');
    this.extend = this.#forward('extend');
    this.release = this.#forward('release');
    this.record = this.#forward('record');
    const watch = this.#forward('watch');
    this.watch = watch && (async (...request) => this.#track(await watch(...request)));
  }

  get connected(): boolean | undefined {
    return this.#connection && !this.#isClosed ? this.#connection.store.connected : false;
  }

  get obstacle(): string | undefined {
    return this.#connection?.store.obstacle;
  }

  /** Connects, unless it has already. @throws UnusableStore. */
  connect(): Promise<Connection> {
    this.#connecting ??= outsideCallers(() => this.#loaded.connect()).then(
      (connection) => (this.#connection = connection),
      (error) => {
        this.#connecting = undefined;
        throw redactError(error, this.#secrets);
      },
    );
    return this.#connecting;
  }

  transactionOf(session: object): Query {
    if (this.#loaded.transactionOf) return this.#loaded.transactionOf(session);
    throw new TypeError('transactionOf is only for MongoDB; with SQL, pass a function to recordIn');
  }

  async settled(): Promise<void> {
    await this.#connection?.store.settled?.();
  }

  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  [asyncDispose](): Promise<void> {
    return this.close();
  }

  /** Ignores failures: locks expire by themselves, and an outage must not keep an application from shutting down. */
  async #close(): Promise<void> {
    const wait = this.timeout ?? connectTimeout;
    if (this.#connection) await settled(this, { wait }).catch(() => {});
    this.#isClosed = true;
    const closed = Promise.allSettled([
      ...[...this.#watches].map((watch) => watch[asyncDispose]()),
      this.#connecting?.then((connection) => connection.close?.()),
    ]);
    await within(wait, 'not closed', closed).catch(() => {});
  }

  /** Returns undefined if the store does not have the method. */
  #forward<Name extends Method>(name: Name): LockStore[Name] {
    const send = async (...request: unknown[]) => {
      this.#assertOpen();
      const { store } = this.#connection ?? (await this.connect());
      this.#assertOpen();
      try {
        return await Reflect.apply(store[name] as () => unknown, store, request);
      } catch (error) {
        throw redactError(error, this.#secrets);
      }
    };
    return (this.#loaded.template[name] && send) as LockStore[Name];
  }

  async #track(watch: AsyncDisposable): Promise<AsyncDisposable> {
    const dispose = async () => {
      if (this.#watches.delete(tracked)) await watch[asyncDispose]();
    };
    const tracked = { [asyncDispose]: dispose };
    this.#watches.add(tracked);
    if (this.#isClosed) await dispose();
    return tracked;
  }

  #assertOpen(): void {
    if (this.#isClosed) throw new Error('the store has been closed');
  }
}
