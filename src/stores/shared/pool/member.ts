/** One connection of a pool, and its state. `Pool` decides when it is opened, used and closed. */
import { clock, now } from '../../../base/time/clock.js';
import { within } from '../../../base/time/time-limit.js';
import { longestSilence, type PooledConnection } from './connection.js';

/** `opening` lasts until the first ping is answered, and `pinging` until a later one is. */
export type State = 'opening' | 'idle' | 'busy' | 'pinging' | 'closing';

/** For how many milliseconds the server may take to confirm a goodbye. */
const goodbyeTime = 1_000;

export class Member<Connection extends PooledConnection> {
  readonly connection: Connection;
  state: State = 'opening';
  /** When the pool began to open the connection, by the monotonic clock. */
  readonly createdAt = clock.monotonic();
  /** Since when the connection has been opening, idle, or busy, by the monotonic clock. */
  since = this.createdAt;
  /**
   * When the last request or ping was sent. Its answer may be that old, if the process was frozen. The time is by the
   * clock of leases, which includes a freeze.
   */
  #sentAt = NaN;
  /** When the last answer was read, by the clock of leases. */
  #answeredAt = NaN;
  #isDoubted = false;
  /** How many requests the connection has been given. */
  uses = 0;
  readonly #connectTimeout: number;
  #login: Promise<unknown> | undefined;
  #closing: Promise<void> | undefined;

  constructor(connection: Connection, connectTimeout: number) {
    this.connection = connection;
    this.#connectTimeout = connectTimeout;
  }

  get isClosing(): boolean {
    return this.state === 'closing';
  }

  /** Whether the connection needs no ping: it has answered recently, and has not been doubted since. */
  get isTrusted(): boolean {
    return !this.#isDoubted && now() <= this.#sentAt + longestSilence;
  }

  doubt(): void {
    this.#isDoubted = true;
  }

  /**
   * When the connection will have been idle for `idleTime` milliseconds, or silent too long. By the clock of leases.
   */
  expiry(idleTime: number): number {
    return Math.min(this.#answeredAt + idleTime, this.#sentAt + longestSilence);
  }

  /**
   * Logs in, and then pings. A login alone proves nothing: a pooler such as PgBouncer accepts it, and then keeps the
   * first statement waiting.
   */
  open(onClosed: () => void): Promise<unknown> {
    this.#login = Promise.resolve(this.connection.open?.(onClosed));
    const answered = this.#login.then(() => this.isClosing || this.#ping());
    return within(this.#connectTimeout, 'not connected', answered, 'idle');
  }

  check(): Promise<unknown> {
    this.state = 'pinging';
    return within(this.#connectTimeout, 'no answer', this.#ping(), 'idle');
  }

  #ping(): Promise<unknown> {
    this.#sentAt = now();
    return this.connection.ping();
  }

  lend(): void {
    this.state = 'busy';
    this.uses++;
    this.since = clock.monotonic();
    this.#sentAt = now();
  }

  /** The connection has answered, and is free. */
  markIdle(): void {
    this.state = 'idle';
    this.since = clock.monotonic();
    this.#answeredAt = now();
    this.#isDoubted = false;
  }

  /**
   * Closes the connection, and never rejects. Only the first call counts.
   *
   * @param farewell what to tell the server first.
   */
  close(farewell?: 'goodbye' | 'cancel'): Promise<void> {
    this.state = 'closing';
    this.#closing ??= this.#say(farewell)
      .catch(() => {}) // the server has gone, or is silent
      .then(() => this.connection.destroy?.());
    return this.#closing;
  }

  async #say(farewell?: 'goodbye' | 'cancel'): Promise<void> {
    const { connection } = this;
    if (farewell === 'cancel' && connection.cancel) {
      await within(this.#connectTimeout, 'not cancelled', connection.cancel(), 'idle');
    }
    if (farewell === 'goodbye' && this.#login) {
      // MySQL counts a login that is broken off as an error of the whole host.
      const ended = this.#login.then(() => connection.end?.());
      await within(goodbyeTime, 'not closed', ended, 'idle');
    }
  }
}
