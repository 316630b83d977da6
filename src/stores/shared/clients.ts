/** Detects which library a client is from, so that a store can refuse the wrong one. */
import { shown } from '../../base/errors/shown.js';

/** The store for the clients of each library. */
const stores = {
  redis: 'RedisStore',
  ioredis: 'IoredisStore',
  '@valkey/valkey-glide': 'GlideStore',
  'memcache-client': 'MemcacheStore',
  'mysql2/promise or mariadb': 'MysqlStore',
  pg: 'PostgresStore',
  postgres: 'PostgresStore',
  pglite: 'PostgresStore',
};
export type Library = keyof typeof stores;

/** Clients whose commands do not return a promise. */
const withoutPromises = 'redis in legacy mode, or a transaction';

/**
 * Checks the client when a store is created. Clients of different libraries have methods with the same names, but other
 * arguments or results: the wrong client would fail only at the first lock, or not at all.
 *
 * @throws TypeError unless `client` is from `library`. The message names the store that fits the client.
 */
export function checkClient(library: Library, client: unknown, found = libraryOf(client)): void {
  if (found === library) return;
  const given = clientShown(client, found);
  const fitting = stores[found as Library];
  const hint = fitting ? `, which ${fitting} takes` : '';
  throw new TypeError(`${stores[library]} needs a client of ${library}, not ${given}${hint}`);
}

/** Describes in a message what was passed as a client. */
export function clientShown(client: unknown, library = libraryOf(client)): string {
  if (client instanceof Promise) return 'a promise of one: await it first';
  return library ? `a client of ${library}` : shown(client);
}

/**
 * A table of the properties by which clients are recognized. The first row whose properties all exist wins. It names
 * the library, or describes a client that no store accepts.
 */
export type Marks = readonly (readonly [library: string, ...properties: string[]])[];

const marks: Marks = [
  // node-redis has each command in capitals, too.
  ['redis', 'EVAL', 'connect'],
  ['redis 3 or older; RedisStore needs version 4 or later', 'EVAL', 'send_command'],
  [withoutPromises, 'EVAL'],
  ['@valkey/valkey-glide', 'customCommand', 'invokeScript'],
  ['ioredis', 'eval', 'status'],
  ['ioredis-mock; see docs/testing.md in dlock-js', 'eval', 'keyData'],
  [
    '@upstash/redis; pass (command, args) => redis.exec([command, ...args]) to RedisStore',
    'evalRo',
    'createScript',
  ],
  [
    'Bun; pass (command, args) => redis.send(command, args) to RedisStore, and set maxRetries: 2 ** 32 - 1 in the client',
    'send',
    'hmget',
  ],
  ['mysql2', 'query', 'execute', 'promise'],
  ['mysql2/promise or mariadb', 'query', 'execute', 'end'],
  ['memcache-client', 'xsend', 'gets'],
  ['postgres', 'unsafe', 'notify'],
  // A function, which RedisStore must not take for a command function.
  ['Knex', 'raw', 'queryBuilder'],
  ['pglite', 'query', 'exec', 'waitReady'],
  // A pool, then a single client.
  ['pg', 'query', 'Client', 'connect'],
  ['pg', 'query', 'connectionParameters'],
];

/** Returns the library of a client, or a description of a client that no store accepts; undefined if unknown. */
export function libraryOf(client: unknown): string | undefined {
  const library = libraryByMarks(marks, client);
  return library === 'redis' && Object(client).options?.legacyMode ? withoutPromises : library;
}

export function libraryByMarks(rows: Marks, client: unknown): string | undefined {
  return rows.find(([, ...properties]) => properties.every((each) => Object(client)[each]))?.[0];
}
