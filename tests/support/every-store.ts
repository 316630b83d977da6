/** Every kind of store that has a URL, each on a server of its own. */
import { pathToFileURL } from 'node:url';
import { DynamoDB } from '@aws-sdk/client-dynamodb';
import type { LockStore } from 'dlock-js';
import { DynamoStore } from 'dlock-js/dynamodb';
import { type OpenStoreOptions, openStore } from 'dlock-js/open';
import { openDatabase } from './mysql.js';
import { temporaryDirectory } from './servers/directories.js';
import { localConfig, startDynamodb } from './servers/dynamodb.js';
import { startMongodb, withoutMongodb } from './servers/mongodb.js';
import { startPostgres } from './servers/postgres.js';
import { startEtcd, startMemcached, startMysql, startRedis } from './servers.js';

Object.assign(process.env, { AWS_ACCESS_KEY_ID: 'none', AWS_SECRET_ACCESS_KEY: 'none' });

export interface StoreKind {
  readonly kind: string;
  readonly skip?: string | false;
  readonly hasFences?: false;
  readonly canShare?: false;
  start(): Promise<AsyncDisposable & { readonly url: string }>;
}

/** `openStore`, whose source does not find the AWS SDK among the packages of tests. */
export async function open(
  url: string,
  options?: OpenStoreOptions,
): Promise<LockStore & AsyncDisposable> {
  if (!url.startsWith('dynamodb:')) return openStore(url, options);
  const client = new DynamoDB(localConfig(Number(url.split(':').at(-1))));
  return Object.assign(new DynamoStore(client, options), {
    [Symbol.asyncDispose]: async () => client.destroy(),
  });
}

function at(url: string, ...servers: AsyncDisposable[]) {
  const stop = async () => {
    for (const server of servers) await server[Symbol.asyncDispose]();
  };
  return { url, [Symbol.asyncDispose]: stop };
}

export const everyStore: readonly StoreKind[] = [
  { kind: 'Redis', start: () => startRedis() },
  { kind: 'PostgreSQL', start: () => startPostgres() },
  {
    kind: 'MySQL',
    canShare: false,
    async start() {
      const server = await startMysql();
      const database = await openDatabase(server.url);
      return at(database.url, database, server);
    },
  },
  { kind: 'MongoDB', skip: withoutMongodb, start: () => startMongodb() },
  { kind: 'DynamoDB', start: startDynamodb },
  {
    kind: 'etcd',
    canShare: false,
    start: () => startEtcd().then((server) => at(server.url.replace('http', 'etcd'), server)),
  },
  {
    kind: 'Memcached',
    hasFences: false,
    canShare: false,
    start: () => startMemcached().then((server) => at(`memcache://${server.address}`, server)),
  },
  { kind: 'files', start: async () => at(pathToFileURL(temporaryDirectory()).href) },
  {
    kind: 'a quorum',
    hasFences: false,
    async start() {
      const servers = await Promise.all([startRedis(), startRedis(), startPostgres()]);
      return at(servers.map(({ url }) => url).join(), ...servers);
    },
  },
];
