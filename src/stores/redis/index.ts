/**
 * Locks in Redis, through node-redis or any function that sends a command.
 *
 * A lock is taken by `SET key token NX PX ttl`, and extended or deleted only while the key still has that token. See
 * `tryScript` in `scripts.ts` for the command, and `locks.ts` for the operations.
 *
 * @module dlock-js/redis
 */
import type { WithDurations } from '../../base/arguments/duration.js';
import { checkClient, libraryOf } from '../shared/clients.js';
import { accessByFunction, type RedisCommand } from './command-function.js';
import { RedisLocks, type RedisStoreOptions } from './locks.js';
import { accessToNodeRedis, type RedisClient } from './node-redis.js';

export type { RedisClient, RedisCommand, RedisStoreOptions };

/**
 * Locks shared by all processes that use the same Redis database. Needs Redis 5 or later.
 *
 * The key of a lock is prefix + name, and its value is the token of the holder. A second key, NUL + prefix + name,
 * keeps the fence.
 *
 * The client must be connected, and still belongs to the caller. While a caller waits for a lock, the store keeps one
 * duplicate of the client open, which receives its wake-ups. With a function instead of a client, callers poll.
 */
export class RedisStore extends RedisLocks {
  /**
   * Creates a store on a connected client of node-redis, or on a function that sends a command. The store never closes
   * the client.
   *
   * @throws TypeError or RangeError for another client, or invalid options.
   */
  constructor(client: RedisClient | RedisCommand, options?: WithDurations<RedisStoreOptions>) {
    const isFunction = typeof client === 'function';
    // Some clients of other databases are functions, too.
    if (!isFunction || libraryOf(client)) checkClient('redis', client);
    const access = isFunction ? accessByFunction(client) : accessToNodeRedis(client);
    super('RedisStore', access, options);
  }
}
