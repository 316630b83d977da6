/** Chooses how to read the locks of an open store. */

import { defaults } from '../../base/arguments/defaults.js';
import { within } from '../../base/time/time-limit.js';
import type { LoadedStore } from '../../open/backend.js';
import { inspectDynamo, type ScanningClient } from '../../stores/dynamodb/inspect.js';
import { inspectEtcd } from '../../stores/etcd/inspect.js';
import { inspectFiles } from '../../stores/file/inspect.js';
import { inspectMemcached } from '../../stores/memcache/inspect.js';
import { inspectMongo } from '../../stores/mongodb/inspect.js';
import { inspectMysql } from '../../stores/mysql/inspect.js';
import { inspectPostgres } from '../../stores/postgres/inspect.js';
import { inspectQuorum } from '../../stores/quorum/inspect.js';
import { type CommandClient, inspectRedis } from '../../stores/redis/inspect.js';
import type { Inspector, LockStatus } from '../../stores/shared/inspect.js';

type Store = Pick<LoadedStore, 'connect'>;

export async function inspectorOf(store: Store, prefix = defaults.prefix): Promise<Inspector> {
  const { server } = await store.connect();
  switch (server?.kind) {
    case 'redis':
      return inspectRedis(server.client as CommandClient, prefix);
    case 'postgres':
      return inspectPostgres(server.pool, prefix, server.table);
    case 'mysql':
      return inspectMysql(server.pool, server.table);
    case 'mongodb':
      return inspectMongo(server.collection);
    case 'dynamodb':
      return inspectDynamo(server.client as ScanningClient, server.table);
    case 'etcd':
      return inspectEtcd(server.endpoints, server.options);
    case 'memcached':
      return inspectMemcached(server.client, server.address, prefix);
    case 'file':
      return inspectFiles(server.directory);
    case 'quorum':
      return inspectQuorum(server.members.map((member) => inspectorOf(member, prefix)));
    case undefined:
      throw new Error('this store cannot be read');
  }
}

/** How long a run waits for a read that only serves a message, in milliseconds. */
const lookUpTime = 1_000;

/** Resolves to the holders of a lock, or to an empty list if the store does not tell them in time. Never rejects. */
export async function holdersOf(
  store: Store,
  prefix: string | undefined,
  name: string,
): Promise<LockStatus['holders']> {
  const status = inspectorOf(store, prefix).then((inspector) => inspector.read(name));
  const { holders } = await within(lookUpTime, 'no answer', status).catch(() => ({ holders: [] }));
  return holders;
}
