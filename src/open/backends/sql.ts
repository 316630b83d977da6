/** Opens a store on an SQL database: connects with or without TLS, and creates the table of the locks. */
import { reasonOf } from '../../base/errors.js';
import { within } from '../../base/time-limit.js';
import type { Connection } from '../backend.js';
import { connectTimeout, UnusableStore } from '../client.js';
import { UsageError } from '../errors.js';

/** The connections in a pool: one for renewals, and one for everything else. */
export const connectionLimit = 2;

/**
 * How long connecting and logging in may take, in milliseconds.
 *
 * @param seconds the parameter `connect_timeout` of the URL. 0 means the default; elsewhere it means no limit.
 * @throws UsageError if it is not a number.
 */
export function connectTimeoutOf(seconds = '0'): number {
  if (/^\d{1,6}$/.test(seconds)) return 1_000 * Number(seconds) || connectTimeout;
  throw new UsageError('the connect_timeout of the store must be a number of seconds');
}

/** A store on a pool that has not connected yet. */
interface Database extends Connection {
  /** The SQL statement that creates the table of the locks. */
  readonly createTable: string;
  isTableMissing(error: unknown): boolean;
  /** Whether the server refused the connection because it uses TLS, or because it does not. */
  isTlsMismatch(error: unknown): boolean;
  /** Runs {@link createTable}. Several processes may do so at the same time. */
  run(statement: string): Promise<unknown>;
  /** Connects, and writes nothing. */
  ping(): Promise<unknown>;
  close(): Promise<unknown>;
}

/**
 * @param tlsOptions the TLS options to try, one after the other, until the server accepts a connection.
 * @param options `timeout` is in milliseconds, for all attempts together.
 * @throws UnusableStore.
 */
export async function openDatabase<TlsOptions>(
  tlsOptions: readonly TlsOptions[],
  { timeout, mayCreateTable }: { timeout: number; mayCreateTable: boolean },
  create: (tls: TlsOptions) => Database,
): Promise<Connection> {
  const opened: Database[] = [];
  const open = async () => {
    for (const [index, tls] of tlsOptions.entries()) {
      const database = create(tls);
      opened.push(database);
      try {
        await (mayCreateTable ? ensureTable(database) : database.ping());
        return database;
      } catch (error) {
        if (index === tlsOptions.length - 1 || !database.isTlsMismatch(error)) throw error;
      }
    }
    throw new Error('there are no TLS options to try');
  };
  try {
    return await within(timeout, 'not connected', open());
  } catch (cause) {
    for (const database of opened) database.close().catch(() => {});
    if (cause instanceof UnusableStore) throw cause;
    throw new UnusableStore(reasonOf(cause), { cause });
  }
}

async function ensureTable(database: Database): Promise<void> {
  try {
    // Only asks whether the table exists: no lock has this token.
    await database.store.release('the table', 'nobody');
  } catch (error) {
    if (!database.isTableMissing(error)) throw error;
    await createTable(database);
  }
}

async function createTable({ run, createTable: statement }: Database): Promise<void> {
  try {
    await run(statement.replace('CREATE TABLE', 'CREATE TABLE IF NOT EXISTS'));
  } catch (cause) {
    throw new UnusableStore(
      `the table of the locks is missing, and could not be created (${reasonOf(cause)}); create it by: ${oneLine(statement)}`,
      { cause },
    );
  }
}

/** Removes comments and line breaks, since a message is one line. */
function oneLine(statement: string): string {
  return `${statement.replace(/--.*$/gm, '').replace(/\s+/g, ' ').trim()};`;
}
