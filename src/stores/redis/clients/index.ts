/** This folder has all that knows a client library. The store sees only a `RedisAccess`. */
import { checkClient, libraryOf } from '../../shared/clients.js';
import type { RedisAccess } from './access.js';
import { accessByFunction, type RedisCommand } from './command-function.js';
import { accessToNodeRedis, type RedisClient } from './node-redis.js';

export type { RedisClient, RedisCommand };

/** A client that has been checked. The subclasses for other libraries pass this to `RedisStore` in place of a client. */
export class AdaptedClient {
  /** The name of the store's class, for messages. */
  readonly store: string;
  readonly access: RedisAccess;

  constructor(store: string, access: RedisAccess) {
    this.store = store;
    this.access = access;
  }
}

/** @throws TypeError for a client of another library. */
export function adapted(client: RedisClient | RedisCommand | AdaptedClient): AdaptedClient {
  if (client instanceof AdaptedClient) return client;
  const isFunction = typeof client === 'function';
  // Some clients of other databases are functions, too.
  if (!isFunction || libraryOf(client)) checkClient('redis', client);
  return new AdaptedClient(
    'RedisStore',
    isFunction ? accessByFunction(client) : accessToNodeRedis(client),
  );
}
