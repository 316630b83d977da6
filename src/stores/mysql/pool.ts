/** Sends statements through the application's pool of mysql2 or mariadb, and replaces connections that fail. */
import { faultOf } from '../../base/errors/set-up.js';
import { clock } from '../../base/time/clock.js';
import { within } from '../../base/time/time-limit.js';
import type { Query } from '../../store.js';
import { deadAfter } from '../shared/pool/connection.js';
import type { Access } from '../shared/sql/connections.js';
import { Stalls } from '../shared/sql/stalls.js';
import { isAboutTable, isAnswer, isReadOnly } from './errors.js';
import { type Connection, PrimarySearch } from './primary-search.js';

type Send<Client> = (connection: Client, sql: string, values: unknown[]) => Promise<unknown>;

interface PooledConnection extends Connection {
  /** Undocumented, and only in mysql2. */
  readonly connection?: {
    readonly stream?: { destroy(): unknown };
    /** `_closed` is true once the application has called `pool.end()`. */
    readonly _pool?: { readonly _closed?: boolean } | null;
    /** The commands that wait behind the one in flight. */
    readonly _commands?: { toArray?(): { onResult?(): void }[] };
  };
  /** Undocumented, and only in mariadb. */
  readonly __tests?: { getSocket(): { emit(event: 'error', error: Error): unknown } | undefined };
}

interface Pool<Client> {
  getConnection(): Promise<Client & PooledConnection>;
  /** Only in mariadb: how many requests wait for a connection. */
  taskQueueSize?(): number;
  /** Only in mariadb: how many connections are in use. */
  activeConnections?(): number;
  /** Only in mariadb, which does not tell its limit, but by default opens that many connections at once. */
  totalConnections?(): number;
  /** Only in mariadb. */
  idleConnections?(): number;
  /** Only in mysql2: the pool with callbacks. */
  readonly pool?: {
    /** A limit of 0 means none. */
    readonly config?: {
      readonly connectionLimit?: number;
      readonly queueLimit?: number;
      readonly waitForConnections?: boolean;
    };
    /** Undocumented: the requests that wait for a connection. */
    readonly _connectionQueue?: { readonly length: number };
    /** Undocumented: the idle connections. */
    readonly _freeConnections?: { readonly length: number };
    /** Undocumented: includes the connections that are still logging in. */
    readonly _allConnections?: { toArray?(): { readonly authorized?: boolean }[] };
  };
}

/**
 * How many milliseconds pass, at least, before another connection is destroyed because of an error that the server has
 * answered. Such an error usually has nothing to do with the connection: the disk is full, or a privilege is missing.
 */
const replacementPause = 200;

/**
 * Destroys connections on which a statement fails or gets no answer. The pools do not do that: they wait for a
 * connection whose server has vanished, and mariadb's pool keeps connections to a server that has become read-only.
 */
export function accessToPool<Client>(
  pool: Pool<Client>,
  timeout: number,
  send: Send<Client>,
): Access<Query> {
  const stalls = new Stalls(timeout / 2);
  let replaceAt = -Infinity;
  /**
   * Whether to destroy a connection after this error. If every statement fails, replacing each connection would keep
   * the server and the pool busy.
   */
  const shouldReplace = (error: unknown) => {
    // Closing the connection would roll back what the application has written.
    if (faultOf(error) === 'uncommitted') return false;
    if (isReadOnly(error) || !isAnswer(error)) return true;
    if (isAboutTable(error) || clock.monotonic() < replaceAt) return false;
    replaceAt = clock.monotonic() + replacementPause;
    return true;
  };
  const idleConnections = () => pool.idleConnections?.() ?? pool.pool?._freeConnections?.length;
  // Such a pool would fail the application's requests while its connections are set aside.
  const refusesWhenFull = () =>
    pool.pool?.config?.waitForConnections === false || Boolean(pool.pool?.config?.queueLimit);
  const sendOnce = async (sql: string, values: unknown[], setAside?: Connection[]) => {
    const connection = await pool.getConnection();
    let isInFlight = true;
    try {
      const sent = send(connection, sql, values).finally(() => {
        isInFlight = false;
      });
      const answer = await stalls.watch(within(deadAfter(timeout), 'no answer', sent, 'idle'));
      connection.release();
      return answer;
    } catch (error) {
      if (isInFlight) disconnect(connection);
      if (setAside && isReadOnly(error) && !refusesWhenFull()) setAside.push(connection);
      else if (shouldReplace(error)) connection.destroy();
      else connection.release();
      throw error;
    }
  };
  const search = new PrimarySearch({ getConnection: () => pool.getConnection(), idleConnections });
  return {
    query: (sql, values) => search.send((setAside) => sendOnce(sql, values, setAside)),
    get connections() {
      return pool.totalConnections?.() ?? (pool.pool?.config?.connectionLimit || undefined);
    },
    idleConnections,
    obstacle() {
      const all = pool.pool?._allConnections?.toArray?.() ?? [];
      if (stalls.isStalled || all.some(({ authorized }) => authorized === false)) return undefined;
      // While no connection is in use, requests of mariadb wait because the pool cannot connect.
      const waiting = pool.activeConnections?.() === 0 ? 0 : pool.taskQueueSize?.();
      const isBusy = (waiting ?? pool.pool?._connectionQueue?.length ?? 0) > 0;
      return isBusy ? 'all connections of the pool are busy' : undefined;
    },
  };
}

/**
 * Closes the socket of a connection that does not answer, before `destroy` is called:
 * - In mysql2, `destroy` waits for the server to close its side, too, which keeps the process alive.
 * - In mariadb, `destroy` opens another connection, to kill the statement in flight. After a failover, this might end a
 *   connection of somebody else, or fail with an unhandled rejection.
 */
function disconnect(connection: PooledConnection): void {
  const { stream, _pool, _commands } = connection.connection ?? {};
  stream?.destroy();
  // `pool.end()` of mysql2 queues a last command, COM_QUIT, and waits for its callback. `destroy` never calls that.
  if (_pool?._closed) _commands?.toArray?.().at(-1)?.onResult?.();
  connection.__tests?.getSocket()?.emit('error', new Error('no answer'));
}
