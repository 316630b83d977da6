/** One connection to MySQL or MariaDB. */
import type { ConnectionOptions, createConnection, SslOptions } from 'mysql2';
import type { Connection } from 'mysql2/promise';
import { isAnswer, isReadOnly, isTableMissing } from '../../stores/mysql/errors.js';
import type { Verdict } from '../../stores/shared/pool/connection.js';
import type { Host, Socket } from '../hosts.js';
import { closed, createSocket, firstBytes } from './sockets.js';
import { MissingTable, type SqlConnection } from './sql.js';

export interface MysqlSettings {
  readonly createConnection: typeof createConnection;
  readonly address: Host | Socket;
  readonly config: ConnectionOptions;
  /** Whether a login without TLS may ask the server for the key that encrypts the password. */
  readonly allowPublicKeyRetrieval: boolean;
  /** Reads the certificates. */
  readonly readTls: () => MysqlTls;
  /** The store's time limit for one answer, in milliseconds. */
  readonly timeout: number;
}

export interface MysqlTls {
  /** Undefined means without TLS. */
  readonly ssl: SslOptions | undefined;
  /** Whether to go on without TLS if the server does not offer it. */
  readonly isOptional: boolean;
}

/** A node of Galera is not ready (1047), the server is shutting down (1053), or has killed the connection (1927). */
const isLeaving = (error: unknown) => [1047, 1053, 1927].includes(Object(error).errno);

/** Access to the database, table or column is denied. A session keeps most privileges as they were at its login. */
const lacksPrivilege = (error: unknown) => [1044, 1142, 1143].includes(Object(error).errno);

export class MysqlConnection implements SqlConnection {
  readonly isTableMissing = isTableMissing;
  readonly #settings: MysqlSettings;
  readonly #socket = createSocket();
  #client!: Connection;

  constructor(settings: MysqlSettings) {
    this.#settings = settings;
  }

  get query(): Connection['query'] {
    return this.#client.query.bind(this.#client);
  }

  /**
   * The server's greeting decides about TLS. mysql2 would hang up if it lacks TLS, and a hundred connections that end
   * in the handshake make the server block the whole host (`max_connect_errors`).
   */
  async open(onClosed: () => void): Promise<void> {
    const { createConnection, address, config, allowPublicKeyRetrieval, readTls } = this.#settings;
    const { ssl, isOptional } = readTls();
    const stream = this.#socket.setNoDelay().setKeepAlive(true).connect(address);
    const greeting = await firstBytes(stream, isWholePacket);
    stream.unshift(greeting);
    const isSecure = ssl && (!isOptional || offersTls(greeting));
    const client = createConnection({
      ...config,
      stream,
      connectTimeout: 0,
      ...(isSecure && { ssl }),
    });
    // As an option, it would cause a warning in older versions of mysql2, which always allow it.
    Object.assign(client.config, { allowPublicKeyRetrieval });
    stream.resume().once('close', onClosed);
    await new Promise((resolve, reject) => {
      client.once('connect', resolve).on('error', (error) => {
        reject(error);
        stream.destroy();
      });
    });
    this.#client = client.promise();
  }

  /**
   * Pings by setting time limits for statements, which would otherwise outlive their connection. The store repeats a
   * statement that has met a locked row. Only MariaDB can end a write that is slow for another reason, so that setting
   * is in an SQL comment that only MariaDB reads.
   *
   * Turns autocommit on, since the server's default may be off.
   */
  async ping(): Promise<void> {
    const seconds = Math.ceil(this.#settings.timeout / 1_000);
    const waits = `innodb_lock_wait_timeout = 1, lock_wait_timeout = ${seconds}`;
    const limits = `${waits} /*M! , max_statement_time = ${seconds + 0.5} */`;
    if (!(await this.#set(`autocommit = 1, ${limits}`))) await this.#set('autocommit = 1');
  }

  /** Resolves to false if the settings are refused, as by some proxies. */
  async #set(settings: string): Promise<boolean> {
    try {
      await this.#client.query(`SET ${settings}`);
      return true;
    } catch (error) {
      if (this.judge(error) === 'broken') throw error;
      return false;
    }
  }

  judge(error: unknown): Verdict {
    const cause = error instanceof MissingTable ? error.cause : error;
    if (!isAnswer(cause)) return 'broken';
    return isReadOnly(cause) || isLeaving(cause) || lacksPrivilege(cause) ? 'outdated' : 'working';
  }

  createTable(statement: string): Promise<unknown> {
    return this.#client.query(statement);
  }

  async end(): Promise<void> {
    this.#client.end().catch(() => {});
    await closed(this.#socket);
  }

  destroy(): void {
    this.#socket.destroy();
  }
}

/** A packet begins with its length in three bytes, and its number. */
function isWholePacket(bytes: Buffer): boolean {
  return bytes.length >= 4 && bytes.length >= 4 + bytes.readUIntLE(0, 3);
}

/**
 * The server's capabilities follow its version, which ends with NUL, and 13 more bytes. A greeting that is an error has
 * none, and mysql2 reports it.
 */
function offersTls(greeting: Buffer): boolean {
  const capabilities = greeting.indexOf(0, 5) + 14;
  const clientSsl = 0x800;
  return (
    capabilities + 2 > greeting.length || (greeting.readUInt16LE(capabilities) & clientSsl) !== 0
  );
}
