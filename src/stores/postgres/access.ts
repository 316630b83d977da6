/** How the store sends statements and receives notifications over each supported client. */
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
import {
  keepOutOfTransactions,
  uncommitted,
  uncommittedWarning,
} from '../shared/sql/uncommitted.js';
import { endEachTransaction, isInTransaction } from './borrow.js';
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
import { type PgPool, throughPgPool } from './pg-pool.js';
import { throughPostgresJs } from './postgres-js.js';
import { type PgSender, preparing } from './prepared.js';
import type { OpenListener } from './session.js';
import { joinsTransaction } from './transactions.js';

export interface PostgresAccess extends Access<PostgresQuery> {
  /** Undefined: the client cannot receive notifications, and waiting processes poll. */
  readonly openListener: OpenListener | undefined;
  /** False for a query function: it may choose the database by the async context of its caller. */
  readonly usesOneDatabase: boolean;
  /** Whether the client has ever been connected. Absent, or returns undefined, if the client does not tell. */
  isConnected?(): boolean | undefined;
  /** Rejects if the next statement would join a transaction. Only a query function needs a request for that. */
  readonly beforeGrant?: () => Promise<void>;
}

/**
 * @param timeout the longest wait for one answer, in milliseconds.
 * @param createListener creates the connection for notifications. Default: a connection like those of the client.
 * @param warn is called if the store uses or passes over a connection in a transaction of the application.
 * @throws TypeError for an unsupported client.
 */
export function accessTo(
  client: PostgresClient | OwnPool<PgSender>,
  timeout: number,
  createListener?: () => PgListener,
  warn = newWarning(),
): PostgresAccess {
  const access = accessOf(client, timeout, warn);
  return Object.assign(access, createListener && { openListener: listenerOfPg(createListener) });
}

function accessOf(
  client: PostgresClient | OwnPool<PgSender>,
  timeout: number,
  warn: () => void,
): PostgresAccess {
  if (isOwnPool(client)) {
    const query = preparing((statement) => client.use((each) => each.query(statement)));
    return Object.assign(accessToOwnPool(client, query), {
      openListener: undefined,
      usesOneDatabase: true,
    });
  }
  const library = sqlLibraryOf(client);
  const accessFor = accesses[library as keyof typeof accesses];
  if (accessFor) return accessFor(client as never, timeout, warn);
  if (!library && typeof client === 'function') {
    const ask = throughFunction(client as PostgresQuery, deadAfter(timeout));
    const access = unpooledExecutor(ask, isReadOnly, pool);
    const beforeGrant = async () => {
      if (await joinsTransaction(ask)) throw uncommitted(keepOutOfTransactions);
    };
    return { ...access, beforeGrant, openListener: undefined, usesOneDatabase: false };
  }
  throw new TypeError(
    `PostgresStore needs a client of pg, postgres or PGlite, or a function (text, values) that queries, not ${clientShown(client, library)}`,
  );
}

const pool = 'a pool of pg';

const newWarning = () => uncommittedWarning('PostgresStore', endEachTransaction);

const accesses = {
  pg(client: PgClient, timeout: number, warn: () => void): PostgresAccess {
    const limit = deadAfter(timeout);
    const pool = client as PgPool;
    // The operator `in` would miss a pool behind a Proxy that creates it on first use.
    if (!pool.Client) return accessToSingle(client as SinglePgClient, limit, warn);
    const openListener = listenerOfPg(() => new pool.Client(pool.options));
    return Object.assign(throughPgPool(pool, timeout, warn), {
      openListener,
      usesOneDatabase: true,
    });
  },
  postgres(sql: PostgresJsClient): PostgresAccess {
    return {
      ...throughPostgresJs(sql),
      openListener: sql.listen && ((events) => listenerOfPostgresJs(sql, events)),
      usesOneDatabase: true,
    };
  },
  pglite(client: PGliteClient, _timeout: number, warn: () => void): PostgresAccess {
    return {
      async query(text, values) {
        const result = await client.query(text, values);
        if (client.isInTransaction?.()) warn();
        return result;
      },
      obstacle: () => undefined,
      openListener: (events) => listenerOfPGlite(client, events),
      usesOneDatabase: true,
    };
  },
} satisfies Partial<
  Record<Library, (client: never, timeout: number, warn: () => void) => PostgresAccess>
>;

/** A `Client` of pg, with properties that its types leave out. */
interface SinglePgClient extends PgClient {
  /** The options of its connection. */
  readonly connectionParameters: unknown;
  /** Whether it has ever been connected. */
  readonly _connected?: boolean;
}

/**
 * Sends statements through a single client of pg, and never cancels them: by the time a cancel request arrives, the
 * connection may be running a statement of the application.
 */
function accessToSingle(client: SinglePgClient, limit: number, warn: () => void): PostgresAccess {
  const Client = client.constructor as PgPool['Client'];
  const query = preparing(async (statement) => {
    const result = await client.query({ ...statement, query_timeout: limit });
    if (isInTransaction(client)) warn();
    return result;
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
