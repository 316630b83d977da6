/** The table of `application.test.ts`: every client. Each is imported only in the process that uses it. */
import type { LockStore } from 'dlock-js';
import { EtcdStore } from 'dlock-js/etcd';
import { MongoStore } from 'dlock-js/mongodb';
import { MysqlStore } from 'dlock-js/mysql';
import { openStore } from 'dlock-js/open';
import { PostgresStore } from 'dlock-js/postgres';
import { QuorumStore } from 'dlock-js/quorum';
import { RedisStore } from 'dlock-js/redis';
import { GlideStore } from 'dlock-js/valkey-glide';
import { connected, type OpeningClient, clients as plain } from '../../support/clients.js';
import type { stores } from '../../support/every-store.js';

/** The store, and how the application ends its client. */
type Opened = [store: LockStore, end: () => unknown];

export interface Client {
  readonly server: Exclude<keyof typeof stores, 'file'>;
  /** Whether it runs for each pull request. The others run at night. */
  readonly isUsual?: boolean;
  open(url: string): Promise<Opened>;
}

/** A test would notice a lock that only expires, or a timer that lasts for a ttl. */
const options = { ttl: '10m', timeout: 2_000 } as const;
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

export const clients: Record<string, Client> = {
  'node-redis 6': { server: 'redis', isUsual: true, open: over('node-redis 6') },
  'node-redis 5': { server: 'redis', open: over('node-redis 5') },
  'node-redis 4': { server: 'redis', open: over('node-redis 4') },
  'a node-redis pool': {
    server: 'redis',
    async open(url) {
      const { createClientPool } = await import('redis');
      const pool = createClientPool({ url }).on('error', ignore);
      await pool.connect();
      return [new RedisStore(pool, options), () => pool.destroy()];
    },
  },
  'ioredis 6': { server: 'redis', open: over('ioredis 6') },
  'ioredis 5': { server: 'redis', isUsual: true, open: over('ioredis 5') },
  iovalkey: { server: 'redis', open: over('iovalkey') },
  GLIDE: {
    server: 'redis',
    async open(url) {
      const { openGlide } = await import('../../support/glide.js');
      // After `close`, GLIDE keeps the process alive until its requests have timed out.
      const client = await openGlide(url, { requestTimeout: 5_000 });
      return [new GlideStore(client, options), () => client.close()];
    },
  },
  'memcache-client': { server: 'memcache', open: over('memcache-client') },
  pg: { server: 'postgres', isUsual: true, open: overPg },
  'postgres.js': {
    server: 'postgres',
    async open(url) {
      const { default: postgres } = await import('postgres4');
      const sql = postgres(url);
      return [new PostgresStore(sql, options), () => sql.end({ timeout: 1 })];
    },
  },
  mysql2: {
    server: 'mysql',
    async open(url) {
      const pool = (await import('mysql2/promise')).createPool(url);
      return [new MysqlStore(pool, options), () => pool.end()];
    },
  },
  mariadb: {
    server: 'mysql',
    async open(url) {
      const pool = (await import('mariadb')).createPool(url.replace('mysql:', 'mariadb:'));
      return [new MysqlStore(pool, options), () => pool.end()];
    },
  },
  mongodb: {
    server: 'mongodb',
    async open(url) {
      const { MongoClient } = await import('mongodb');
      const client = await new MongoClient(url, { serverSelectionTimeoutMS: 5_000 }).connect();
      return [new MongoStore(client.db().collection('locks'), options), () => client.close()];
    },
  },
  'the AWS SDK': {
    server: 'dynamodb',
    async open(url) {
      const { open } = await import('../../support/every-store.js');
      const store = await open(url, options);
      return [store, () => store[Symbol.asyncDispose]()];
    },
  },
  EtcdStore: {
    server: 'etcd',
    open: async (url) => [new EtcdStore(url.replace('etcd:', 'http:'), options), ignore],
  },
  'a quorum': {
    server: 'quorum',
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
  ...Object.fromEntries(
    (
      ['redis', 'memcache', 'postgres', 'mysql', 'mongodb', 'dynamodb', 'etcd', 'quorum'] as const
    ).map((server) => [`openStore on ${server}`, { server, open: opened }]),
  ),
};
