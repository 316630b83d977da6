/** The table of `capacity.test.ts`: every kind of client that an application can share with its store. */
import { DynamoDB } from '@aws-sdk/client-dynamodb';
import { GlideClusterClient } from '@valkey/valkey-glide';
import type { LockStore } from 'dlock-js';
import { DynamoStore } from 'dlock-js/dynamodb';
import { IoredisStore } from 'dlock-js/ioredis';
import { MemcacheStore } from 'dlock-js/memcache';
import { MongoStore } from 'dlock-js/mongodb';
import { MysqlStore } from 'dlock-js/mysql';
import { PostgresStore, schema } from 'dlock-js/postgres';
import { QuorumStore } from 'dlock-js/quorum';
import { RedisStore } from 'dlock-js/redis';
import { GlideStore } from 'dlock-js/valkey-glide';
import type * as ioredis6 from 'ioredis';
import * as mariadb from 'mariadb';
import { MemcacheClient } from 'memcache-client';
import { MongoClient } from 'mongodb';
import { MongoClient as MongoClient6 } from 'mongodb6';
import { MongoClient as MongoClient7 } from 'mongodb7';
import * as mysql2 from 'mysql2/promise';
import { Client, Pool } from 'pg';
import postgres3 from 'postgres';
import postgres4 from 'postgres4';
import * as redis6 from 'redis';
import { runExclusive } from '../../../../src/stores/shared/keyed-mutex.js';
import { openGlide } from '../../../support/glide.js';
import { localConfig } from '../../../support/servers/dynamodb.js';
import { allIoredis, allNodeRedis, nodeRedis5And6 } from './redis-libraries.js';

interface SharedClient {
  readonly store: LockStore;
  /** What the application does through the same client. */
  request(): Promise<unknown>;
  close(): unknown;
}

export interface Address {
  readonly url: string;
  readonly host: string;
  readonly port: number;
}

/** `connections` is the most that the client may open after it has connected. */
export type Row = [
  client: string,
  connections: number,
  open: (at: Address) => Promise<SharedClient>,
];

/** Long enough for a busy machine, and for the largest bursts. */
const patient = { timeout: 30_000, ttl: 300_000 };
const patientGlide = {
  requestTimeout: 30_000,
  advancedConfiguration: { connectionTimeout: 10_000 },
};
const limited = { commandsQueueMaxLength: 100 };
const times = (length: number, call: () => unknown) => Promise.all(Array.from({ length }, call));

/** One row for each version of a library. */
function each<Library>(
  versions: Record<string, Library>,
  kind: string,
  connections: number,
  open: (library: Library, at: Address) => Promise<SharedClient>,
): Row[] {
  return Object.entries(versions).map(([name, library]) => [
    `${name}, ${kind}`,
    connections,
    (at) => open(library, at),
  ]);
}

type NodeRedis = ReturnType<typeof redis6.createClient>;

/** Creates the store before the client has connected, as an application may. */
async function overNodeRedis(
  given: unknown,
  create = (client: NodeRedis): LockStore => new RedisStore(client, patient),
): Promise<SharedClient> {
  const client = given as NodeRedis;
  const store = create(client);
  await client.on('error', () => {}).connect();
  const close = () => (client.destroy ? client.destroy() : client.disconnect());
  return { store, request: () => client.get('page'), close };
}

const throughFunction = (client: NodeRedis) =>
  new RedisStore((command, args) => client.sendCommand([command, ...args]), patient);

const inQuorum = (client: NodeRedis) =>
  new QuorumStore(
    ['a:', 'b:', 'c:'].map((prefix) => new RedisStore(client, { ...patient, prefix })),
    patient,
  );

async function overIoredis(client: ioredis6.Redis | ioredis6.Cluster): Promise<SharedClient> {
  const request = () => client.get('page');
  return { store: new IoredisStore(client, patient), request, close: () => client.disconnect() };
}

async function overGlide(
  opening: ReturnType<typeof openGlide> | Promise<GlideClusterClient>,
  keys: number,
): Promise<SharedClient> {
  const client = await opening;
  const request = () => times(keys, () => client.get('page'));
  return { store: new GlideStore(client, patient), request, close: () => client.close() };
}

interface SqlClient {
  query(text: string, values?: never): Promise<unknown>;
  end(): unknown;
}

function overSql(client: SqlClient, store: LockStore): SharedClient {
  return { store, request: () => client.query('SELECT 1'), close: () => client.end() };
}

async function overPostgres(client: SqlClient, given: unknown = client): Promise<SharedClient> {
  await client.query('DROP TABLE IF EXISTS dlock_locks');
  await client.query(schema());
  const shared = overSql(client, new PostgresStore(given as Pool, patient));
  // A batch lets in a hundred readers at once, whose own requests would then open all connections.
  return { ...shared, request: () => runExclusive(client, shared.request) };
}

async function overMysql(client: SqlClient, given: unknown = client): Promise<SharedClient> {
  return overSql(client, new MysqlStore(given as mysql2.Pool, patient));
}

const queryOf = (client: SqlClient) => (text: string, values: never) => client.query(text, values);

async function overMongodb(
  Library: typeof MongoClient,
  { host, port }: Address,
  options = {},
): Promise<SharedClient> {
  const client = new Library(`mongodb://${host}:${port}/dlock`, {
    directConnection: true,
    ...options,
  });
  const store = new MongoStore(client.db().collection('dlock_locks'), patient);
  return {
    store,
    request: () => client.db().collection('pages').findOne(),
    close: () => client.close(),
  };
}

const allMongodb = {
  'mongodb 8': MongoClient,
  'mongodb 7': MongoClient7 as never,
  'mongodb 6': MongoClient6 as never,
};

/** The clients of each kind of server. */
export const clientsOf = {
  redis: [
    ...each(allNodeRedis, 'by default', 0, (redis, { url }) =>
      overNodeRedis(redis.createClient({ url })),
    ),
    ...each(allNodeRedis, 'a queue of 100', 0, (redis, { url }) =>
      overNodeRedis(redis.createClient({ url, ...limited })),
    ),
    ...each(nodeRedis5And6, 'a pool', 60, (redis, { url }) =>
      overNodeRedis(redis.createClientPool({ url })),
    ),
    ...each(allIoredis, 'by default', 0, ({ Redis }, { url }) => overIoredis(new Redis(url))),
    ['GLIDE, by default', 0, ({ url }) => overGlide(openGlide(url, patientGlide), 12)],
    [
      'GLIDE, a queue of 100',
      0,
      ({ url }) => overGlide(openGlide(url, { ...patientGlide, inflightRequestsLimit: 100 }), 2),
    ],
    [
      'a function over a pool',
      60,
      ({ url }) => overNodeRedis(redis6.createClientPool({ url }), throughFunction),
    ],
    [
      'a function over a queue of 100',
      0,
      ({ url }) => overNodeRedis(redis6.createClient({ url, ...limited }), throughFunction),
    ],
    [
      'a quorum over a queue of 100',
      0,
      ({ url }) => overNodeRedis(redis6.createClient({ url, ...limited }), inQuorum),
    ],
  ],
  cluster: [
    ...each(allNodeRedis, 'queues of 40', 0, (redis, { url }) =>
      overNodeRedis(
        redis.createCluster({ rootNodes: [{ url }], defaults: { commandsQueueMaxLength: 40 } }),
      ),
    ),
    ...each(allIoredis, 'by default', 6, ({ Cluster }, { host, port }) =>
      overIoredis(new Cluster([{ host, port }], { slotsRefreshTimeout: 30_000 })),
    ),
    [
      'GLIDE, a queue of 40',
      6,
      ({ host, port }) =>
        overGlide(
          GlideClusterClient.createClient({
            addresses: [{ host, port }],
            ...patientGlide,
            inflightRequestsLimit: 40,
          }),
          2,
        ),
    ],
  ],
  sentinel: [
    // Without `reserveClient`, the client sends simultaneous commands in turn unless it is already busy.
    ...each(nodeRedis5And6, 'a queue of 100', 0, (redis, { host, port }) =>
      overNodeRedis(
        redis.createSentinel({
          name: 'main',
          sentinelRootNodes: [{ host, port }],
          nodeClientOptions: limited,
          reserveClient: true,
        }),
      ),
    ),
    ...each(allIoredis, 'by default', 0, ({ Redis }, { host, port }) =>
      overIoredis(new Redis({ name: 'main', sentinels: [{ host, port }], failoverDetector: true })),
    ),
  ],
  postgres: [
    [
      'pg, a pool of 50',
      25,
      ({ url }) => overPostgres(new Pool({ connectionString: url, max: 50 })),
    ],
    [
      'pg, one client',
      0,
      async ({ url }) => {
        const client = new Client(url);
        await client.connect();
        return overPostgres(client);
      },
    ],
    ...each(
      { 'postgres.js 3': postgres3, 'postgres.js 4': postgres4 as never },
      'a pool of 50',
      25,
      (postgres, { url }) => {
        const sql = postgres(url, { max: 50, onnotice() {} });
        return overPostgres({ query: (text) => sql.unsafe(text), end: () => sql.end() }, sql);
      },
    ),
    [
      'a function over a pool of 50',
      25,
      ({ url }) => {
        const pool = new Pool({ connectionString: url, max: 50 });
        return overPostgres(pool, queryOf(pool));
      },
    ],
    [
      'PGlite',
      0,
      async () => {
        const database = await (await import('@electric-sql/pglite')).PGlite.create();
        return overPostgres(
          { query: (text) => database.query(text), end: () => database.close() },
          database,
        );
      },
    ],
  ],
  mysql: [
    [
      'mysql2, a pool of 50',
      6,
      ({ url }) => overMysql(mysql2.createPool({ uri: url, connectionLimit: 50 })),
    ],
    [
      'mysql2, a half-used pool that does not wait',
      5,
      async ({ url }) => {
        const pool = mysql2.createPool({ uri: url, waitForConnections: false });
        await times(5, () => pool.getConnection());
        return overMysql(pool);
      },
    ],
    ['mysql2, one connection', 0, async ({ url }) => overMysql(await mysql2.createConnection(url))],
    [
      'mariadb, a pool of ten',
      10,
      ({ url }) => overMysql(mariadb.createPool(url.replace('mysql:', 'mariadb:'))),
    ],
    [
      'a function over a pool of 50',
      7,
      ({ url }) => {
        const pool = mysql2.createPool({ uri: url, connectionLimit: 50 });
        return overMysql(pool, queryOf(pool));
      },
    ],
  ],
  mongodb: [
    ...each(allMongodb, 'by default', 80, overMongodb),
    ...each(allMongodb, 'a pool of ten', 11, (Library, at) =>
      overMongodb(Library, at, { maxPoolSize: 10 }),
    ),
  ],
  dynamodb: [
    [
      'the AWS SDK, without its own limit of 50 sockets',
      50,
      async ({ port }) => {
        const requestHandler = { httpAgent: { keepAlive: true, maxSockets: Infinity } };
        const client = new DynamoDB({ ...localConfig(port), requestHandler });
        return {
          store: new DynamoStore(client, patient),
          request: () => client.listTables(),
          close: () => client.destroy(),
        };
      },
    ],
  ],
  memcache: [
    [
      'memcache-client',
      0,
      async ({ host, port }) => {
        const client = new MemcacheClient({ server: `${host}:${port}`, noDelay: true });
        return {
          store: new MemcacheStore(client, patient),
          request: () => client.get('page'),
          close: () => client.shutdown(),
        };
      },
    ],
  ],
} satisfies Record<string, Row[]>;
