/** One connection to PostgreSQL. */
import type { Socket } from 'node:net';
import { TLSSocket } from 'node:tls';
import type { Client } from 'pg';
import { refusedSetUp } from '../../base/errors/set-up.js';
import { type CancellingClient, cancelStatement, isDirect } from '../../stores/postgres/cancel.js';
import { isAnswer, isReadOnly, noSuchTable } from '../../stores/postgres/errors.js';
import { aboutSecondTable, rivalsOf } from '../../stores/postgres/second-table.js';
import type { Verdict } from '../../stores/shared/pool/connection.js';
import type { PostgresLogin } from './postgres-login.js';
import { closed, createSocket } from './sockets.js';
import { MissingTable, type SqlConnection } from './sql.js';

/** The key of the advisory lock under which processes create the table: an arbitrary number. */
const createTableLock = 7_210_563_984_127;

/** A prepared statement no longer fits the table (0A000), or the session's `search_path` has no schema (3F000). */
const isAboutSession = (error: unknown) => ['0A000', '3F000'].includes(Object(error).code);

/** The SQLSTATE of the error of `refuseSecondTable`. Its detail lists the schemas. */
const secondTable = 'DLOCK';

const refuseSecondTable = (table: string) => `DO $$
DECLARE rivals text := ${rivalsOf(table)};
BEGIN
  IF rivals IS NOT NULL THEN
    RAISE 'another schema has the table of the locks' USING ERRCODE = '${secondTable}', DETAIL = rivals;
  END IF;
END $$;`;

export class PostgresConnection implements SqlConnection {
  readonly #login: PostgresLogin;
  readonly #table: string;
  #socket!: Socket;
  #client!: Client;
  /** The client that carries a cancel request. */
  #messenger: CancellingClient | undefined;
  #isDirect = false;
  #isDestroyed = false;

  /** @param table a name that the store has accepted. */
  constructor(login: PostgresLogin, table: string) {
    this.#login = login;
    this.#table = table;
  }

  /**
   * Throws after a cancel request. The server confirms a cancelled CREATE TABLE, so the pool would send the next
   * statement, and nothing would cancel that one.
   */
  get query(): Client['query'] {
    if (this.#messenger) throw new Error('the statement has been cancelled');
    return this.#client.query.bind(this.#client);
  }

  async open(onClosed: () => void): Promise<void> {
    this.#client = await this.#login.logIn(() => {
      if (this.#isDestroyed) throw new Error('the connection has been closed');
      this.#socket?.destroy();
      this.#socket = createSocket();
      return this.#socket;
    });
    this.#socket.once('close', onClosed);
  }

  async ping(): Promise<void> {
    this.#isDirect = await isDirect(this.#client);
  }

  judge(error: unknown): Verdict {
    const cause = error instanceof MissingTable ? error.cause : error;
    if (!isAnswer(cause)) return 'broken';
    return isReadOnly(cause) || isAboutSession(cause) ? 'outdated' : 'working';
  }

  isTableMissing(error: unknown): boolean {
    return Object(error).code === noSuchTable;
  }

  /**
   * All statements run in one transaction. The lock is needed, since concurrent CREATE TABLE statements fail. At another
   * isolation level, the guard would miss a table that was created during the wait for that lock.
   */
  async createTable(statement: string): Promise<void> {
    const guard = refuseSecondTable(this.#table);
    const lock = `SELECT pg_advisory_xact_lock(${createTableLock});`;
    try {
      await this.query(
        `SET TRANSACTION ISOLATION LEVEL READ COMMITTED; ${lock} ${guard} ${statement}`,
      );
    } catch (cause) {
      const { code, detail } = Object(cause);
      if (code !== secondTable) throw cause;
      const error = new MissingTable(aboutSecondTable(this.#table, detail), { cause });
      throw refusedSetUp('table-missing', error);
    }
  }

  async end(): Promise<void> {
    this.#client.end().catch(() => {});
    await closed(this.#socket);
  }

  async cancel(): Promise<void> {
    if (!this.#isDirect) return;
    this.#messenger = this.#login.createClient(this.#client.connection.stream instanceof TLSSocket);
    await cancelStatement(this.#client, this.#messenger);
  }

  destroy(): void {
    this.#isDestroyed = true;
    this.#socket?.destroy();
    this.#messenger?.connection?.stream?.destroy();
  }
}
