/** How the store sends statements and receives notifications over each supported client. */
import { warn } from '../../base/errors/warnings.js';
import { clientShown, type Library } from '../shared/clients.js';
import { runExclusive } from '../shared/keyed-mutex.js';
import { deadAfter } from '../shared/pool/connection.js';
import { sqlLibraryOf } from '../shared/sql/clients.js';
import {
  type Access,
  accessToOwnPool,
  isOwnPool,
  type OwnPool,
  throughFunction,
  unpooledExecutor,
} from '../shared/sql/connections.js';
import { keepOutOfTransactions, uncommitted } from '../shared/sql/uncommitted.js';
import type { Row } from './answers.js';
import { endEachTransaction, hasCommitted, staysOpen } from './borrow.js';
import type {
  PGliteClient,
  PgClient,
  PgListener,
  PostgresClient,
  PostgresJsClient,
  PostgresQuery,
} from './clients.js';
import { isReadOnly } from './errors.js';
import { listenerOfPGlite, listenerOfPg, listenerOfPostgresJs } from './listen-adapters.js';
import { isPlainPool, type PgPool, type PoolOptions, throughPgPool } from './pg-pool.js';
import { isPlainSql, throughPostgresJs } from './postgres-js.js';
import { type PgSender, preparing } from './prepared.js';
import type { OpenListener } from './session.js';
import { confirmCommit, joinsTransaction, type PgResult } from './transactions.js';

export interface PostgresAccess extends Access<PostgresQuery> {
  /** Undefined: the client cannot receive notifications, and waiting processes poll. */
  readonly openListener: OpenListener | undefined;
  /** False for a query function: it may choose the database by the async context of its caller. */
  readonly usesOneDatabase: boolean;
  /**
   * Whether the requests of several callers may share a statement. Code that the application has put in front of its
   * client may choose a tenant's database by each caller's async context. A batch would then take a lock in the wrong
   * database, and so give it two holders. Absent for the clients that never get batches.
   */
  readonly mayBatch?: (() => boolean) | undefined;
  /** Whether the client has ever been connected. Absent, or returns undefined, if the client does not tell. */
  isConnected?(): boolean | undefined;
  /** Absent if the application does not use the client, or the user has set `allowTransaction`. */
  readonly commitGuard?: CommitGuard;
}

interface CommitGuard {
  /** Rejects if the next statement would join a transaction. Only a query function needs a request for that. */
  readonly beforeGrant?: () => Promise<void>;
  /** Rejects unless the statement with this result is committed. `grant` is a row of the result. */
  confirm(result: unknown, grant: Row): Promise<void>;
}

interface AccessOptions extends Partial<PoolOptions> {
  readonly timeout: number;
  /** Creates the connection for notifications. Default: a connection like those of the client. */
  readonly listener?: (() => PgListener) | undefined;
}

/** @throws TypeError for an unsupported client. */
export function accessTo(
  client: PostgresClient | OwnPool<PgSender>,
  { timeout, listener, allowTransaction = false, warn = warnOnce() }: AccessOptions,
): PostgresAccess {
  const access = accessOf(client, { timeout, allowTransaction, warn });
  const isGuarded = !allowTransaction && !isOwnPool(client);
  return Object.assign(
    access,
    listener && { openListener: listenerOfPg(listener) },
    // A batch locks rows that it does not change, and a transaction would keep them locked.
    allowTransaction && { mayBatch: undefined },
    isGuarded && { commitGuard: commitGuardOf(client, access.query) },
  );
}

function commitGuardOf(client: object, query: PostgresQuery): CommitGuard {
  if (sqlLibraryOf(client))
    return { confirm: (result, grant) => confirmCommit(query, result, grant, endEachTransaction) };
  return {
    async beforeGrant() {
      if (await joinsTransaction(query)) throw uncommitted(keepOutOfTransactions);
    },
    confirm: (result, grant) => confirmCommit(query, result, grant, keepOutOfTransactions),
  };
}

function warnOnce(): () => void {
  let hasWarned = false;
  return () => {
    if (hasWarned) return;
    hasWarned = true;
    warn(
      `PostgresStore was given a connection with an open or aborted transaction. Its requests fail whenever the pool has no other connection. ${endEachTransaction}`,
      'DLOCK_UNCOMMITTED',
    );
  };
}

function accessOf(
  client: PostgresClient | OwnPool<PgSender>,
  options: PoolOptions,
): PostgresAccess {
  if (isOwnPool(client)) {
    const query = preparing((statement) => client.use((each) => each.query(statement)));
    return Object.assign(accessToOwnPool(client, query), {
      openListener: undefined,
      usesOneDatabase: true,
      mayBatch: () => true,
    });
  }
  const library = sqlLibraryOf(client);
  const accessFor = accesses[library as keyof typeof accesses];
  if (accessFor) return accessFor(client as never, options);
  if (!library && typeof client === 'function') {
    const ask = throughFunction(client as PostgresQuery, deadAfter(options.timeout));
    const access = unpooledExecutor(ask, isReadOnly, pool);
    return { ...access, openListener: undefined, usesOneDatabase: false };
  }
  throw new TypeError(
    `PostgresStore needs a client of pg, postgres or PGlite, or a function (text, values) that queries, not ${clientShown(client, library)}`,
  );
}

const pool = 'a pool of pg';

const accesses = {
  pg(client: PgClient, options: PoolOptions): PostgresAccess {
    const pool = client as PgPool;
    // The operator `in` would miss a pool behind a Proxy that creates it on first use.
    if (!pool.Client) return accessToSingle(client as SinglePgClient, options);
    const openListener = listenerOfPg(() => new pool.Client(pool.options));
    // A pool that has closed its idle connections no longer shows that it patches them.
    let isPlain = true;
    return Object.assign(throughPgPool(pool, options), {
      openListener,
      usesOneDatabase: true,
      mayBatch() {
        isPlain &&= isPlainPool(pool);
        return isPlain;
      },
    });
  },
  postgres(sql: PostgresJsClient): PostgresAccess {
    return {
      ...throughPostgresJs(sql),
      openListener: sql.listen && ((events) => listenerOfPostgresJs(sql, events)),
      usesOneDatabase: true,
      mayBatch: () => isPlainSql(sql),
    };
  },
  pglite(client: PGliteClient): PostgresAccess {
    return {
      query: (text, values) => client.query(text, values),
      obstacle: () => undefined,
      openListener: (events) => listenerOfPGlite(client, events),
      usesOneDatabase: true,
    };
  },
} satisfies Partial<Record<Library, (client: never, options: PoolOptions) => PostgresAccess>>;

/** A `Client` of pg, with properties that its types leave out. */
interface SinglePgClient extends PgClient {
  /** The options of its connection. */
  readonly connectionParameters: unknown;
  /** Whether it has ever been connected. */
  readonly _connected?: boolean;
  readonly readyForQuery?: boolean;
}

/**
 * Sends statements through a single client of pg, and never cancels them: by the time a cancel request arrives, the
 * connection may be running a statement of the application.
 */
function accessToSingle(client: SinglePgClient, options: PoolOptions): PostgresAccess {
  const Client = client.constructor as PgPool['Client'];
  const limit = deadAfter(options.timeout);
  const query = preparing(async (statement): Promise<PgResult> => {
    if (!options.allowTransaction && staysOpen(client)) throw uncommitted(endEachTransaction);
    const { rows } = await client.query({ ...statement, query_timeout: limit });
    return { rows, isCommitted: hasCommitted(client) };
  });
  // A client of pg warns if it gets a statement while another is in flight.
  const oneAtATime: PostgresQuery = (...statement) =>
    runExclusive(client, () => query(...statement));
  return {
    ...unpooledExecutor(oneAtATime, isReadOnly, pool),
    connections: 1,
    openListener: listenerOfPg(() => new Client(client.connectionParameters)),
    usesOneDatabase: true,
    isConnected: () => client._connected,
  };
}
