/** Logs in to PostgreSQL, with or without TLS, as psql does. */
import { once } from 'node:events';
import { isIP, type Socket } from 'node:net';
import { type ConnectionOptions, connect, TLSSocket } from 'node:tls';
import type { Client, ClientConfig } from 'pg';
import { reasonOf } from '../../base/errors/errors.js';
import { clock } from '../../base/time/clock.js';
import type { Ssl } from './postgres-settings.js';
import { firstBytes } from './sockets.js';

export interface LoginSettings {
  readonly Client: new (config: ClientConfig) => Client;
  readonly config: ClientConfig & { readonly host: string; readonly port: number };
  /** Reads the certificates, and returns the TLS options to try, in their order. */
  readonly readTls: () => Ssl[];
  /** The session's `lock_timeout`, in milliseconds. Undefined if the URL sets its own. */
  readonly lockTimeout: number | undefined;
}

/** No line of `pg_hba.conf` allows this connection. Such a line can require TLS, or forbid it. */
const notAllowed = '28000';

/** The message by which a client asks for TLS: its length, and its code. */
const sslRequest = Buffer.from([0, 0, 0, 8, 4, 210, 22, 47]);

/** For how many milliseconds a TLS option that the server has refused is tried last. */
const refusedFor = 30_000;

/** Remembers what the server has refused, so that a later login needs only one connection. */
export class PostgresLogin {
  readonly #settings: LoginSettings;
  #lockTimeout: number | undefined;
  /** Until when to begin with the second TLS option, by the monotonic clock. */
  #swappedUntil = -Infinity;
  /** Whether the last login used TLS. */
  #isSecure = true;

  constructor(settings: LoginSettings) {
    this.#settings = settings;
    this.#lockTimeout = settings.lockTimeout;
  }

  /**
   * Creates a client for notifications or for a cancel request, without connecting it.
   *
   * @param isSecure whether to use TLS, if that is optional. Default: as in the last login.
   */
  createClient(isSecure = this.#isSecure): Client {
    const options = this.#settings.readTls();
    const isPlain = options.length > 1 && !isSecure;
    return this.#create({ ssl: (!isPlain && options.find(Boolean)) || false });
  }

  /** @param newSocket returns a socket for each try, and closes the previous socket. */
  async logIn(newSocket: () => Socket): Promise<Client> {
    const options = this.#settings.readTls();
    const first = this.#firstChoice();
    for (let choice = first, others = options.length - 1; ;) {
      const ssl = options[choice] ?? false;
      const socket = newSocket();
      const isOptional = ssl && options.length > 1;
      const stream = isOptional ? await this.#preferTls(socket, ssl) : socket;
      const sslForPg = !isOptional && ssl;
      const isSecure = usesTls(stream, sslForPg);
      // The types of pg know only a function, which it takes from version 8.9 on.
      const client = this.#create({ ssl: sslForPg, stream: stream as never });
      try {
        await client.on('error', () => socket.destroy()).connect();
        this.#rememberLogin(choice, first, isSecure);
        return client;
      } catch (error) {
        if (this.#isLockTimeoutRefused(error)) {
          this.#lockTimeout = undefined;
          continue;
        }
        if (!mayOtherChoiceWork(error, ssl, isSecure) || others-- === 0) throw error;
        choice = 1 - choice;
      }
    }
  }

  /** The index of the TLS option to try first: the second option, if the server has recently refused the first. */
  #firstChoice(): number {
    return clock.monotonic() < this.#swappedUntil ? 1 : 0;
  }

  /** Notes that the TLS option with the index `choice` has worked, in a login that began with the index `first`. */
  #rememberLogin(choice: number, first: number, isSecure: boolean): void {
    if (choice !== first) this.#swappedUntil = clock.monotonic() + choice * refusedFor;
    this.#isSecure = isSecure;
  }

  /** Poolers such as PgBouncer refuse a login that sets `lock_timeout`. */
  #isLockTimeoutRefused(error: unknown): boolean {
    return Boolean(this.#lockTimeout) && reasonOf(error).includes('lock_timeout');
  }

  #create(more: ClientConfig): Client {
    const { Client, config } = this.#settings;
    return new Client({ ...config, lock_timeout: this.#lockTimeout, ...more });
  }

  /** Asks for TLS. If the server has none, the login goes on over the same connection, whereas pg would hang up. */
  async #preferTls(socket: Socket, options: ConnectionOptions): Promise<Socket> {
    const { host, port } = this.#settings.config;
    socket.setNoDelay().connect(port, host).write(sslRequest);
    const answer = `${await firstBytes(socket, () => true)}`;
    if (answer === 'N') return alreadyConnected(socket);
    if (answer !== 'S') throw new Error('There was an error establishing an SSL connection');
    const secure = connect({ socket, host, ...(!isIP(host) && { servername: host }), ...options });
    await once(
      secure.on('error', () => {}),
      'secureConnect',
    );
    return alreadyConnected(secure);
  }
}

/** Whether a login is encrypted: either the stream has TLS already, or pg will negotiate it. */
function usesTls(stream: Socket, sslForPg: Ssl): boolean {
  return stream instanceof TLSSocket || sslForPg !== false;
}

/**
 * Whether a failed login may succeed with the other TLS option, because `pg_hba.conf` requires or forbids TLS. If the
 * server has no TLS, both options lead to the same plain login.
 */
function mayOtherChoiceWork(error: unknown, ssl: Ssl, isSecure: boolean): boolean {
  const hasNoTls = ssl && !isSecure;
  return Object(error).code === notAllowed && !hasNoTls;
}

/** Makes `connect` only emit its event, since pg connects each socket that it gets, and waits for that event. */
function alreadyConnected(socket: Socket): Socket {
  socket.connect = () => {
    queueMicrotask(() => socket.resume().emit('connect'));
    return socket;
  };
  return socket;
}
