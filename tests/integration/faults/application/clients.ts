/** The table of `cases.ts`: each client library, and each store of `openStore`. Each is imported only in the process that uses it. */
import type { LockStore } from 'dlock-js';
import { EtcdStore } from 'dlock-js/etcd';
import { IoredisStore } from 'dlock-js/ioredis';
import { MongoStore } from 'dlock-js/mongodb';
import { MysqlStore } from 'dlock-js/mysql';
import { openStore } from 'dlock-js/open';
import { PostgresStore } from 'dlock-js/postgres';
import { QuorumStore } from 'dlock-js/quorum';
import { RedisStore } from 'dlock-js/redis';
import { GlideStore } from 'dlock-js/valkey-glide';
import { connected, type OpeningClient, clients as plain } from '../../../support/clients.js';
import type { stores } from '../../../support/every-store.js';
import type { topologies } from './topologies.js';

/** The store, and how the application ends its client. */
type Opened = [store: LockStore, end: () => unknown];

export interface Client {
  readonly server: Exclude<keyof typeof stores, 'file'> | keyof typeof topologies;
  /** Which file tests it. Only `usual` runs for each pull request, and the others at night. */
  readonly group: 'usual' | 'other' | 'opened' | 'topologies';
  open(url: string): Promise<Opened>;
}

const options = { ttl: 600_000, timeout: 2_000 };
const ignore = () => {};

const over = (name: keyof typeof plain) => async (url: string) => {
  const client = await connected<OpeningClient>(plain[name](url));
  return [client.createStore(options), () => client[Symbol.asyncDispose]()] satisfies Opened;
};

async function overPg(url: string): Promise<Opened> {
  const { Pool } = await import('pg');
  const pool = new Pool({ connectionString: url, connectionTimeoutMillis: 5_000 });
  return [new PostgresStore(pool.on('error', ignore), options), () => pool.end()];
}

async function opened(url: string): Promise<Opened> {
  const store = await openStore(url, options);
  return [store, () => store.close()];
}

const nodesIn = (url: string) =>
  [...url.matchAll(/([\d.]+):(\d+)/g)].map(([, host = '', port]) => ({ host, port: Number(port) }));

const importRedis = {
  6: () => import('redis'),
  5: () => import('redis5') as never as Promise<typeof import('redis')>,
  4: () => import('redis4') as never as Promise<typeof import('redis')>,
};

const overCluster = (version: 4 | 5 | 6) => async (url: string) => {
  const { createCluster } = await importRedis[version]();
  const client = createCluster({ rootNodes: nodesIn(url).map((socket) => ({ socket })) });
  await client.on('error', ignore).connect();
  const end = () => (version === 4 ? client.disconnect() : client.destroy());
  return [new RedisStore(client, options), end] satisfies Opened;
};

const overSentinel = (version: 5 | 6) => async (url: string) => {
  const { createSentinel } = await importRedis[version]();
  const reconnectStrategy = (): number | false => client.isOpen && 500;
  const client = createSentinel({
    name: 'main',
    sentinelRootNodes: nodesIn(url),
    reserveClient: true,
    nodeClientOptions: { socket: { reconnectStrategy } },
  });
  await client.on('error', ignore).connect();
  return [new RedisStore(client, options), () => client.destroy()] satisfies Opened;
};

async function overIoredisGroup(url: string): Promise<Opened> {
  const { Cluster, Redis } = await import('ioredis');
  const client = url.includes('+cluster')
    ? new Cluster(nodesIn(url), { slotsRefreshTimeout: 30_000 })
    : new Redis({ name: 'main', sentinels: nodesIn(url), failoverDetector: true });
  client.on('error', ignore);
  return [new IoredisStore(client, options), () => client.disconnect()];
}

const onTopology = (server: keyof typeof topologies, open: Client['open']): Client => ({
  server,
  group: 'topologies',
  open,
});

export const clients: Record<string, Client> = {
  'node-redis 6': { server: 'redis', group: 'usual', open: over('node-redis 6') },
  'node-redis 5': { server: 'redis', group: 'other', open: over('node-redis 5') },
  'node-redis 4': { server: 'redis', group: 'other', open: over('node-redis 4') },
  'a node-redis pool': {
    server: 'redis',
    group: 'other',
    async open(url) {
      const { createClientPool } = await import('redis');
      // `destroy` misses a socket that is still connecting, which keeps a process alive without Dlock, too.
      // The signal ends such a socket. Dlock opens no connection of its own for a pool.
      const sockets = new AbortController();
      const pool = createClientPool({ url, socket: { signal: sockets.signal } });
      await pool.on('error', ignore).connect();
      const end = () => {
        pool.destroy();
        sockets.abort();
      };
      return [new RedisStore(pool, options), end];
    },
  },
  'ioredis 6': { server: 'redis', group: 'other', open: over('ioredis 6') },
  'ioredis 5': { server: 'redis', group: 'usual', open: over('ioredis 5') },
  iovalkey: { server: 'redis', group: 'other', open: over('iovalkey') },
  GLIDE: {
    server: 'redis',
    group: 'other',
    async open(url) {
      const { openGlide } = await import('../../../support/glide.js');
      // After `close`, GLIDE keeps the process alive until its requests have timed out.
      const client = await openGlide(url, { requestTimeout: 5_000 });
      return [new GlideStore(client, options), () => client.close()];
    },
  },
  'memcache-client': { server: 'memcache', group: 'other', open: over('memcache-client') },
  pg: { server: 'postgres', group: 'usual', open: overPg },
  'postgres.js 3': {
    server: 'postgres',
    group: 'other',
    async open(url) {
      const sql = (await import('postgres')).default(url, { fetch_types: false });
      // After an outage, this version reconnects even after `end`, and so keeps a process alive without Dlock, too.
      // So only the row of version 4 checks that the process exits by itself.
      return [
        new PostgresStore(sql, options),
        () => sql.end({ timeout: 1 }).then(() => process.exit()),
      ];
    },
  },
  'postgres.js 4': {
    server: 'postgres',
    group: 'other',
    async open(url) {
      const { default: postgres } = await import('postgres4');
      const sql = postgres(url);
      return [new PostgresStore(sql, options), () => sql.end({ timeout: 1 })];
    },
  },
  mysql2: {
    server: 'mysql',
    group: 'other',
    async open(url) {
      const pool = (await import('mysql2/promise')).createPool(url);
      return [new MysqlStore(pool, options), () => pool.end()];
    },
  },
  mariadb: {
    server: 'mysql',
    group: 'other',
    async open(url) {
      const pool = (await import('mariadb')).createPool(url.replace('mysql:', 'mariadb:'));
      return [new MysqlStore(pool, options), () => pool.end()];
    },
  },
  mongodb: {
    server: 'mongodb',
    group: 'other',
    async open(url) {
      const { MongoClient } = await import('mongodb');
      // With the default limits, `close` waits a minute for a silent server.
      const limits = { serverSelectionTimeoutMS: 5_000, connectTimeoutMS: 5_000 };
      const client = await new MongoClient(url, limits).connect();
      return [new MongoStore(client.db().collection('locks'), options), () => client.close()];
    },
  },
  'the AWS SDK': {
    server: 'dynamodb',
    group: 'other',
    async open(url) {
      const { open } = await import('../../../support/every-store.js');
      const store = await open(url, options);
      return [store, () => store[Symbol.asyncDispose]()];
    },
  },
  EtcdStore: {
    server: 'etcd',
    group: 'other',
    open: async (url) => [new EtcdStore(url.replace('etcd:', 'http:'), options), ignore],
  },
  'a quorum': {
    server: 'quorum',
    group: 'other',
    async open(urls) {
      const [first = '', second = '', third = ''] = urls.split(',');
      const members = await Promise.all([
        over('node-redis 6')(first),
        over('ioredis 6')(second),
        overPg(third),
      ]);
      const store = new QuorumStore(
        members.map(([member]) => member),
        options,
      );
      return [store, () => Promise.all(members.map(([, end]) => end()))];
    },
  },
  'a sentinel of node-redis 6': onTopology('sentinel', overSentinel(6)),
  'a sentinel of node-redis 5': onTopology('sentinel', overSentinel(5)),
  'ioredis with Sentinel': onTopology('sentinel', overIoredisGroup),
  'openStore with Sentinel': onTopology('sentinel', opened),
  'a cluster of node-redis 6': onTopology('cluster', overCluster(6)),
  'a cluster of node-redis 5': onTopology('cluster', overCluster(5)),
  'a cluster of node-redis 4': onTopology('cluster', overCluster(4)),
  'a cluster of ioredis': onTopology('cluster', overIoredisGroup),
  'openStore on a cluster': onTopology('cluster', opened),
  ...Object.fromEntries(
    (
      ['redis', 'memcache', 'postgres', 'mysql', 'mongodb', 'dynamodb', 'etcd', 'quorum'] as const
    ).map((server) => [`openStore on ${server}`, { server, group: 'opened', open: opened }]),
  ),
};
