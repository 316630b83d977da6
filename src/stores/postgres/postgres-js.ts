/** Sends statements through postgres.js, which by itself keeps its connections to the old primary after a failover. */
import { types } from 'node:util';
import { clock } from '../../base/time/clock.js';
import type { Access } from '../shared/sql/connections.js';
import type { PostgresJsClient, PostgresQuery } from './clients.js';
import { isReadOnly } from './errors.js';

/** Undocumented parts of postgres.js. `end` and `close` let the queries in flight finish. */
interface Internals {
  /** Only pools have it. `query_timeout` exists from version 4 on. */
  readonly options?: { readonly max: number; readonly query_timeout?: number };
  /** Version 3 passes the connection to `onexecute`. The result false keeps other queries off it meanwhile. */
  unsafe(
    text: string,
    values: string[],
    options?: { onexecute(connection: { end(): unknown }): false },
  ): SentQuery;
}

interface SentQuery extends PromiseLike<readonly unknown[]> {
  /** Null while the query waits for a connection. */
  readonly state?: unknown;
  /** In version 4. `lease` is set while a transaction or `reserve()` has the connection. */
  readonly connection?: { readonly lease: unknown; close(): unknown };
}

/** The shortest time between two checks of the pool, in milliseconds. */
const checkInterval = 1_000;

export function throughPostgresJs(client: PostgresJsClient): Access<PostgresQuery> {
  const sql: Internals = client;
  const remedy = sql.options?.query_timeout === undefined ? 'socket' : 'query_timeout';
  let lastQuery: SentQuery | undefined;
  let checkAt = -Infinity;
  const checkPool = () => {
    if (clock.monotonic() < checkAt) return;
    checkAt = clock.monotonic() + checkInterval;
    // The pool spreads concurrent queries over its connections. The next check finds any that this one misses.
    void Promise.allSettled(Array.from({ length: sql.options?.max ?? 0 }, () => closeIfStale(sql)));
  };
  return {
    async query(text, values) {
      lastQuery = sql.unsafe(text, values);
      try {
        return await lastQuery;
      } catch (error) {
        if (isReadOnly(error)) checkPool();
        throw error;
      }
    },
    connections: sql.options?.max,
    obstacle: () =>
      lastQuery?.state === null
        ? 'all connections of postgres.js are busy, or cannot be opened'
        : `if the server has vanished, the option \`${remedy}\` of postgres.js alone can end its connections`,
  };
}

/**
 * Whether this is a pool of postgres.js itself, and not a Proxy, a copy, one connection or `Bun.sql`.
 *
 * `unsafe` is an own property, so only its name and its number of parameters show that it was replaced. If a minifier
 * has renamed it, the client gets no batches.
 */
export function isPlainSql(sql: PostgresJsClient): boolean {
  if (typeof sql !== 'function' || types.isProxy(sql) || !('largeObject' in sql)) return false;
  const { unsafe }: PostgresJsClient = sql;
  return unsafe.name === 'unsafe' && unsafe.length === 1 && !types.isProxy(unsafe);
}

/** Returns a row if the session is read-only, and has no transaction or other state that the application would miss. */
const staleSession = `
SELECT 1 WHERE current_setting('transaction_read_only') = 'on'
  AND transaction_timestamp() = statement_timestamp()
  AND current_user = session_user AND pg_my_temp_schema() = 0
  AND NOT EXISTS (SELECT FROM pg_locks WHERE locktype = 'advisory' AND pid = pg_backend_pid())
  AND NOT EXISTS (SELECT FROM pg_settings WHERE source = 'session' AND name NOT LIKE 'transaction%')`;

/** Checks one connection. If this closes it, the pool opens another when it needs one. */
async function closeIfStale(sql: Internals): Promise<void> {
  let close = () => query.connection?.lease || query.connection?.close();
  const query: SentQuery = sql.unsafe(staleSession, [], {
    onexecute(connection) {
      close = () => connection.end();
      return false;
    },
  });
  if ((await query).length > 0) await close();
}
