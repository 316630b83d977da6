/** This library, as built, on each of its stores. */
import type { LockStore } from 'dlock-js';
import { type Version, versions } from '../versions.js';
import {
  openDynamodb,
  openIoredis,
  openMemcached,
  openMongodb,
  openMysql,
  openNodeRedis,
  openPg,
} from './clients.js';
import {
  type Addresses,
  type Contestant,
  oneProcess,
  type Server,
  type Session,
} from './contestant.js';

const settings = 'all defaults (ttl 30 s, renewed)';

/** One contestant for each version. */
function dlock(
  client: string,
  server: Contestant['server'],
  openStore: (load: Version['load'], addresses: Addresses) => Promise<LockStore>,
  more: Partial<Contestant> = {},
): Contestant[] {
  return versions.map(({ name, load }) => ({
    name: `${name}, ${client}`,
    packages: [client],
    server,
    bare: `bare ${client}`,
    settings,
    lacks: {},
    key: (name) => `dlock:${name}`,
    open: async (addresses) => session(await load('index'), await openStore(load, addresses)),
    ...more,
  }));
}

/** The stores are imported half-way: a worker needs only one. */
export const dlocks: readonly Contestant[] = [
  dlock('redis', 'redis', async (load, { redis }) => {
    const { RedisStore } = await load('redis');
    return new RedisStore(await openNodeRedis(redis));
  }),
  dlock('ioredis', 'redis', async (load, { redis }) => {
    const { IoredisStore } = await load('ioredis');
    return new IoredisStore(await openIoredis(redis));
  }),
  dlock('memcache-client', 'memcached', async (load, { memcached }) => {
    const { MemcacheStore } = await load('memcache');
    const store = new MemcacheStore(await openMemcached(memcached));
    // Connects. After any command of the client itself, the store would count it as shared with a cache.
    await store.extend('connect', 'nobody', 1);
    return store;
  }),
  dlock('pg', 'postgres', async (load, { postgres, poolSize }) => {
    const { PostgresStore } = await load('postgres');
    return new PostgresStore(await openPg(postgres, poolSize));
  }),
  dlock('mysql2', 'mysql', async (load, { mysql, poolSize }) => {
    const { MysqlStore } = await load('mysql');
    return new MysqlStore(await openMysql(mysql, poolSize));
  }),
  dlock(
    'etcd',
    'etcd',
    async (load, { etcd }) => {
      const { EtcdStore } = await load('etcd');
      return new EtcdStore(`http://127.0.0.1:${etcd}`);
    },
    { packages: [] },
  ),
  dlock(
    'files',
    'file',
    async (load, { directory }) => {
      const { FileStore } = await load('file');
      return new FileStore(directory);
    },
    { packages: [] },
  ),
  dlock(
    'memory',
    'none',
    async (load) => {
      const { MemoryStore } = await load('memory');
      return new MemoryStore();
    },
    { packages: [], bare: 'async-mutex', lacks: { processes: oneProcess, telling: oneProcess } },
  ),
].flat();

/** These take part only in the measures of load and of many grants. DynamoDB is dynalite, which says little about the service's speed. */
export const documentStores: readonly Contestant[] = [
  dlock('mongodb', 'mongodb', async (load, { mongodb }) => {
    const { MongoStore } = await load('mongodb');
    return new MongoStore((await openMongodb(mongodb)).db().collection('dlock_locks'));
  }),
  dlock(
    'DynamoDB',
    'dynamodb',
    async (load, { dynamodb }) => {
      const { DynamoStore } = await load('dynamodb');
      return new DynamoStore(await openDynamodb(dynamodb));
    },
    { packages: ['dynalite'] },
  ),
].flat();

function opened(client: string, server: Server, urlOf: (port: number) => string): Contestant[] {
  const open = async (load: Version['load'], addresses: Addresses) => {
    const { openStore } = await load('open');
    return openStore(urlOf(addresses[server]));
  };
  return dlock(`openStore, ${client}`, server, open, { packages: [client] });
}

/** Stores whose clients Dlock creates and configures. These take part only in the measures of capacity. */
export const openedStores: readonly Contestant[] = [
  opened('redis', 'redis', (port) => `redis://127.0.0.1:${port}`),
  opened('pg', 'postgres', (port) => `postgres://postgres@127.0.0.1:${port}/postgres`),
  opened('mysql2', 'mysql', (port) => `mysql://root@127.0.0.1:${port}/dlock_bench`),
].flat();

function session(core: typeof import('dlock-js'), store: LockStore): Session {
  const { acquire, acquireAll, locked, tryAcquire } = core;
  return {
    async cycle(name) {
      const lease = await tryAcquire(store, name);
      if (!lease) throw new Error(`${name} is taken`);
      await lease.release();
    },
    isRefused: async (name) => (await tryAcquire(store, name)) === null,
    async section(name, body) {
      await locked(store, name, body, { wait: Number.POSITIVE_INFINITY });
    },
    async hold(name, ttl, onLost) {
      const lease = await acquire(store, name, { ttl });
      lease.signal.addEventListener('abort', onLost);
      return async () => {
        await lease.release();
      };
    },
    async share(name, limit) {
      const lease = await acquire(store, name, { limit });
      return () => lease.release();
    },
    async cycleAll(names) {
      const leases = await acquireAll(store, names);
      await leases.release();
    },
  };
}
