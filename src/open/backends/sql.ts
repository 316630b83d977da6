/** The pool of a store on an SQL database. It creates the table of the locks whenever a statement misses it. */

import { reasonOf } from '../../base/errors/errors.js';
import { refusedSetUp } from '../../base/errors/set-up.js';
import { connectTimeoutFor, type PooledConnection } from '../../stores/shared/pool/connection.js';
import { Pool } from '../../stores/shared/pool/index.js';
import { sqlSizes } from '../../stores/shared/pool/settings.js';
import { UnusableStore } from '../client.js';
import { UsageError } from '../errors.js';
import { type OpenStoreOptions, timeoutOf } from '../options.js';
import type { StoreUrl } from '../url.js';

export interface SqlConnection extends PooledConnection {
  isTableMissing(error: unknown): boolean;
  /** Runs the statement that creates the table. Several processes may do so at the same time. */
  createTable(statement: string): Promise<unknown>;
}

export class SqlPool<Connection extends SqlConnection> extends Pool<Connection> {
  readonly #createTable: (() => string) | undefined;

  /**
   * @param schema returns the statement that creates the table of the locks, unless it exists.
   * @throws UsageError for an invalid `connect_timeout`.
   */
  constructor(
    create: () => Connection,
    schema: () => string,
    url: StoreUrl,
    options: OpenStoreOptions,
  ) {
    const { createTable = true, maxConnections = 10 } = options;
    const timeout = timeoutOf(options);
    const connectTimeout = connectTimeoutOf(url) ?? connectTimeoutFor(timeout);
    super(create, { ...sqlSizes(maxConnections), timeout, connectTimeout });
    this.#createTable = createTable ? schema : undefined;
  }

  override use<T>(work: (connection: Connection) => Promise<T>, timeout?: number): Promise<T> {
    const withTable = (connection: Connection) =>
      work(connection).catch(async (error) => {
        if (!this.#createTable || !connection.isTableMissing(error)) throw error;
        await createTable(connection, this.#createTable());
        return work(connection);
      });
    return super.use(withTable, timeout);
  }
}

/**
 * The URL's `connect_timeout` in milliseconds, or undefined for the default. A value of 0 also selects the default,
 * although other clients read it as no limit.
 */
function connectTimeoutOf({ parameters }: StoreUrl): number | undefined {
  const { connect_timeout: seconds = '0' } = parameters;
  if (/^\d{1,6}$/.test(seconds)) return 1_000 * Number(seconds) || undefined;
  throw new UsageError('the connect_timeout of the store must be a number of seconds');
}

/** The table is missing, and could not be created, or must not be. */
export class MissingTable extends UnusableStore {}

async function createTable(connection: SqlConnection, statement: string): Promise<void> {
  try {
    await connection.createTable(statement);
  } catch (cause) {
    if (cause instanceof MissingTable) throw cause;
    const error = new MissingTable(
      `the table of the locks is missing, and could not be created (${reasonOf(cause)}); create it by: ${oneLine(statement)}`,
      { cause },
    );
    throw connection.judge?.(cause) === 'broken' ? error : refusedSetUp('table-missing', error);
  }
}

/** Removes comments and line breaks, since a message is one line. */
function oneLine(statement: string): string {
  return `${statement.replace(/--.*$/gm, '').replace(/\s+/g, ' ').trim()};`;
}
