/** The table of `passwords.test.ts`: every client that has a login. Each takes it from a URL. */
import { DynamoDB, DynamoDBClient } from '@aws-sdk/client-dynamodb';
import { DynamoDBDocument } from '@aws-sdk/lib-dynamodb';
import { MikroORM as MysqlOrm } from '@mikro-orm/mysql';
import { MikroORM as PostgresOrm } from '@mikro-orm/postgresql';
import { GlideClusterClient } from '@valkey/valkey-glide';
import type { LockStore } from 'dlock-js';
import { DynamoStore } from 'dlock-js/dynamodb';
import { EtcdStore } from 'dlock-js/etcd';
import { IoredisStore } from 'dlock-js/ioredis';
import { MongoStore } from 'dlock-js/mongodb';
import { MysqlStore } from 'dlock-js/mysql';
import { openStore } from 'dlock-js/open';
import { PostgresStore } from 'dlock-js/postgres';
import { QuorumStore } from 'dlock-js/quorum';
import { RedisStore } from 'dlock-js/redis';
import { GlideStore } from 'dlock-js/valkey-glide';
import type * as ioredis6 from 'ioredis';
import * as ioredis5 from 'ioredis5';
import createKnex from 'knex';
import { CompiledQuery, Kysely, MysqlDialect, PostgresDialect } from 'kysely';
import * as mariadb from 'mariadb';
import { MongoClient } from 'mongodb';
import { MongoClient as MongoClient6 } from 'mongodb6';
import { MongoClient as MongoClient7 } from 'mongodb7';
import mongoose from 'mongoose';
import { createPool } from 'mysql2';
import { Pool } from 'pg';
import postgres3 from 'postgres';
import postgres4 from 'postgres4';
import * as redis6 from 'redis';
import { Sequelize } from 'sequelize';
import { DataSource } from 'typeorm';
import { openGlide } from '../../../support/glide.js';
import { mysqlRecipe, postgresRecipe } from '../../docs/orm-recipes.js';
import { allIoredis, allNodeRedis, nodeRedis5And6 } from './redis-libraries.js';

type Opened = [store: LockStore, close: () => unknown];
export type Clients = Record<string, (url: URL) => Opened | Promise<Opened>>;

const ignore = () => {};
const addressOf = ({ hostname, port }: URL) => ({ host: hostname, port: Number(port) });
const loginOf = ({ username, password }: URL) => ({ username, password });
const pgPool = ({ href }: URL) => new Pool({ connectionString: href }).on('error', ignore);

function each<Library>(
  versions: Record<string, Library>,
  open: (library: Library, url: URL) => Opened | Promise<Opened>,
): Clients {
  return Object.fromEntries(
    Object.entries(versions).map(([name, library]) => [name, (url) => open(library, url)]),
  );
}

async function overNodeRedis(given: unknown): Promise<Opened> {
  const client = given as ReturnType<typeof redis6.createClient>;
  await client.on('error', ignore).connect();
  return [new RedisStore(client), () => (client.destroy ? client.destroy() : client.disconnect())];
}

function overIoredis(client: ioredis6.Redis | ioredis6.Cluster): Opened {
  client.on('error', ignore);
  return [new IoredisStore(client), () => client.disconnect()];
}

async function opened(url: URL | string): Promise<Opened> {
  const store = await openStore(url);
  return [store, () => store.close()];
}

/** These clients log in for their first request, and fail it with the server's refusal. */
export const lazyRedis: Clients = {
  ...each(allIoredis, ({ Redis }, { href }) => overIoredis(new Redis(href))),
  'a command function'({ href }) {
    const client = new ioredis5.Redis(href).on('error', ignore);
    return [
      new RedisStore((command, args) => client.call(command, args)),
      () => client.disconnect(),
    ];
  },
  'a quorum'({ href }) {
    const client = new ioredis5.Redis(href).on('error', ignore);
    const members = ['a', 'b', 'c'].map((prefix) => new IoredisStore(client, { prefix }));
    return [new QuorumStore(members), () => client.disconnect()];
  },
  async GLIDE(url) {
    const client = await openGlide(url.href, {
      credentials: loginOf(url),
      lazyConnect: true,
      requestTimeout: 4_000,
    });
    return [new GlideStore(client), () => client.close()];
  },
  openStore: opened,
};

export const redis: Clients = {
  ...lazyRedis,
  ...each(allNodeRedis, (library, { href }) => overNodeRedis(library.createClient({ url: href }))),
  'a node-redis pool': ({ href }) => overNodeRedis(redis6.createClientPool({ url: href })),
};

export const cluster: Clients = {
  ...each(allNodeRedis, (library, url) =>
    overNodeRedis(
      library.createCluster({ rootNodes: [{ url: url.href }], defaults: loginOf(url) }),
    ),
  ),
  ...each(allIoredis, ({ Cluster }, url) =>
    overIoredis(new Cluster([addressOf(url)], { redisOptions: loginOf(url) })),
  ),
  async GLIDE(url) {
    const client = await GlideClusterClient.createClient({
      addresses: [addressOf(url)],
      credentials: loginOf(url),
      requestTimeout: 4_000,
      advancedConfiguration: { connectionTimeout: 10_000 },
    });
    return [new GlideStore(client), () => client.close()];
  },
  openStore: ({ href }) => opened(href.replace('redis:', 'redis+cluster:')),
};

export const sentinel: Clients = {
  ...each(nodeRedis5And6, (library, url) =>
    overNodeRedis(
      library.createSentinel({
        name: 'main',
        sentinelRootNodes: [addressOf(url)],
        nodeClientOptions: loginOf(url),
      }),
    ),
  ),
  ...each(allIoredis, ({ Redis }, url) =>
    overIoredis(
      new Redis({
        name: 'main',
        sentinels: [addressOf(url)],
        failoverDetector: true,
        ...loginOf(url),
      }),
    ),
  ),
  openStore: ({ href }) => opened(`${href.replace('redis:', 'redis+sentinel:')}/main`),
};

/** The recipe for Drizzle passes on its pool. Prisma is in examples/tests/prisma.test.ts. */
function orms(type: 'postgres' | 'mysql'): Clients {
  const isPostgres = type === 'postgres';
  const recipe = isPostgres ? postgresRecipe : mysqlRecipe;
  return {
    Knex({ href }) {
      const knex = createKnex({
        client: isPostgres ? 'pg' : 'mysql2',
        connection: href,
        log: { warn: ignore },
      });
      return [recipe('Knex', { knex }), () => knex.destroy()];
    },
    Kysely(url) {
      const dialect = isPostgres
        ? new PostgresDialect({ pool: pgPool(url) })
        : new MysqlDialect({ pool: createPool(url.href) });
      const db = new Kysely<unknown>({ dialect });
      return [recipe('Kysely', { db, CompiledQuery }), () => db.destroy()];
    },
    async MikroORM({ href }) {
      const options = { clientUrl: href, discovery: { warnWhenNoEntities: false } };
      const orm = await (isPostgres ? PostgresOrm.init(options) : MysqlOrm.init(options));
      await orm.connect();
      const db = orm.em.getConnection('write').getClient();
      return [recipe('MikroORM', { orm, db, CompiledQuery }), () => orm.close()];
    },
    Sequelize({ href }) {
      const sequelize = new Sequelize(href, { logging: false });
      return [recipe('Sequelize', { sequelize }), () => sequelize.close()];
    },
    async TypeORM({ href }) {
      const dataSource = await new DataSource({ type, url: href }).initialize();
      return [recipe('TypeORM', { dataSource }), () => dataSource.destroy()];
    },
  };
}

export const postgres: Clients = {
  pg(url) {
    const pool = pgPool(url);
    return [new PostgresStore(pool), () => pool.end()];
  },
  ...each(
    { 'postgres.js 3': postgres3, 'postgres.js 4': postgres4 as never },
    (connect, { href }) => {
      const sql = connect(href, { backoff: false });
      return [new PostgresStore(sql), () => sql.end({ timeout: 0 })];
    },
  ),
  ...orms('postgres'),
  openStore: opened,
};

export const mysql: Clients = {
  mysql2({ href }) {
    const pool = createPool(href).promise();
    return [new MysqlStore(pool), () => pool.end()];
  },
  mariadb({ href }) {
    // The pool names the refusal only when its own time limit ends.
    const pool = mariadb.createPool(
      `${href.replace('mysql:', 'mariadb:')}?acquireTimeout=2000&connectionLimit=2&allowPublicKeyRetrieval=true`,
    );
    return [new MysqlStore(pool), () => pool.end()];
  },
  ...orms('mysql'),
  openStore: opened,
};

export const mongodb: Clients = {
  ...each(
    {
      'mongodb 8': MongoClient,
      'mongodb 7': MongoClient7 as never,
      'mongodb 6': MongoClient6 as never,
    },
    (Client, { href }) => {
      const client = new Client(href);
      return [new MongoStore(client.db().collection('locks')), () => client.close()];
    },
  ),
  async Mongoose({ href }) {
    const connection = await mongoose.createConnection(href).asPromise();
    return [
      new MongoStore(connection.getClient().db().collection('locks')),
      () => connection.close(),
    ];
  },
  openStore: opened,
};

export const etcd: Clients = {
  EtcdStore: ({ host, username: user, password }) => [
    new EtcdStore(`http://${host}`, { user, password }),
    ignore,
  ],
  openStore: opened,
};

/** The URL has the access key. Its password also serves as the session token. */
export const dynamodb: Clients = each(
  {
    DynamoDB: (config: object): DynamoDBClient => new DynamoDB(config),
    DynamoDBClient: (config: object) => new DynamoDBClient(config),
    DynamoDBDocument: (config: object) => DynamoDBDocument.from(new DynamoDB(config)) as never,
  },
  (create, { origin, username, password }) => {
    const credentials = {
      accessKeyId: decodeURIComponent(username),
      secretAccessKey: password,
      sessionToken: password,
    };
    const client = create({ region: 'local', endpoint: origin, credentials });
    return [new DynamoStore(client), () => client.destroy()];
  },
);
