/**
 * What a store keeps for a lock depends on its present holders and waiters, and not on how many it has had. The locks
 * here are always in use, so their data never expires as a whole. A quorum keeps nothing besides what its members keep.
 */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { stat } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { DynamoDB } from '@aws-sdk/client-dynamodb';
import type { LockStore } from 'dlock-js';
import { MongoClient } from 'mongodb';
import { createConnection } from 'mysql2/promise';
import { Client } from 'pg';
import { createClient } from 'redis';
import { queueKey } from '../../../../src/stores/memcache/keys.js';
import { eventually } from '../../../../src/testing/fixture.js';
import { keysUnder } from '../../../support/etcd-talk.js';
import { everyStore, open } from '../../../support/every-store.js';
import { listAll } from '../../../support/listing.js';
import { itemOf } from '../../../support/memcached-talk.js';
import { localConfig } from '../../../support/servers/dynamodb.js';

/** Each reads all that the server has, or something of the same size. */
const readers: Record<string, (url: string) => Promise<unknown>> = {
  async Redis(url) {
    const client = await createClient({ url }).connect();
    const read = async (key: string) => {
      const type = await client.type(key);
      if (type === 'hash') return client.hGetAll(key);
      return type === 'zset' ? client.zRange(key, 0, -1) : client.get(key);
    };
    return Promise.all((await client.keys('*')).map(read)).finally(() => client.destroy());
  },
  async PostgreSQL(url) {
    const client = new Client(url);
    await client.connect();
    return (await client.query('SELECT * FROM dlock_locks').finally(() => client.end())).rows;
  },
  async MySQL(url) {
    const client = await createConnection(url);
    return (await client.query('SELECT * FROM dlock_locks').finally(() => client.end()))[0];
  },
  async MongoDB(url) {
    const client = new MongoClient(url);
    const documents = client.db().collection('dlock_locks').find().toArray();
    return documents.finally(() => client.close());
  },
  async DynamoDB(url) {
    const client = new DynamoDB(localConfig(Number(url.split(':').at(-1))));
    return (await client.scan({ TableName: 'dlock_locks' }).finally(() => client.destroy())).Items;
  },
  etcd: (url) => keysUnder(url.replace('etcd', 'http'), 'dlock:'),
  // The other items belong to one lease each, and expire with it.
  async Memcached(url) {
    const key = Buffer.from(queueKey('dlock:', 'dlock:lock')).toString('latin1');
    return (await itemOf(new URL(url).host, key)) ?? '';
  },
  async files(url) {
    const directory = fileURLToPath(url);
    const read = async (file: string) => {
      const found = await stat(join(directory, file)).catch(() => undefined); // deleted meanwhile
      return file + ' '.repeat(found?.isFile() ? found.size : 0);
    };
    return Promise.all((await listAll(directory)).map(read));
  },
};

const [long, brief] = [600_000, 20];
const newToken = () => randomBytes(16).toString('hex');
const owner = { label: 'web-1 pid 4711', since: Date.now() };

interface Scenario {
  readonly title: string;
  readonly isShared?: true;
  /** What the living processes do again and again. `tokens` are theirs. */
  live(store: LockStore, tokens: readonly [string, string]): Promise<unknown>;
  /** A process comes, and never releases its token. */
  die(store: LockStore, token: string): Promise<unknown>;
}

async function hold(store: LockStore, token: string, limit = 1): Promise<void> {
  const ask = () =>
    limit === 1
      ? store.acquire('lock', token, long)
      : store.acquireShared?.('lock', token, long, limit);
  await eventually('the lock is granted', async () => (await ask())?.granted === true);
  assert.equal(await store.extend('lock', token, long, limit, owner), true);
}

async function wait(store: LockStore, token: string, patience: number): Promise<void> {
  const answer = await store.acquire('lock', token, long, patience);
  assert.ok(!answer.granted && answer.placeFor, 'the token has a place');
}

async function holdAndExpire(store: LockStore, token: string): Promise<void> {
  await hold(store, token, Infinity);
  await store.releaseAfter?.('lock', token, 1, Infinity);
}

const scenarios: Scenario[] = [
  {
    title: 'waiters that died under a permanent leader',
    async live(store, [leader]) {
      await hold(store, leader);
      const visitor = newToken();
      await wait(store, visitor, long);
      await store.release('lock', visitor);
    },
    die: (store, token) => wait(store, token, brief),
  },
  {
    title: 'waiters that died behind a permanent standby',
    async live(store, [leader, standby]) {
      await hold(store, leader);
      await wait(store, standby, 20_000);
    },
    die: (store, token) => wait(store, token, brief),
  },
  {
    title: 'shared leases that expired beside a permanent one',
    isShared: true,
    async live(store, [reader]) {
      await hold(store, reader, Infinity);
      await passThrough(store);
    },
    die: holdAndExpire,
  },
  {
    title: 'shared leases that all expired',
    isShared: true,
    live: passThrough,
    die: holdAndExpire,
  },
];

async function passThrough(store: LockStore): Promise<void> {
  const visitor = newToken();
  await hold(store, visitor, Infinity);
  await store.release('lock', visitor);
}

describe('a store keeps nothing of', { concurrency: 3 }, () => {
  for (const { kind, skip = false, canShare = true, start } of everyStore) {
    if (kind === 'a quorum') continue;
    test(kind, { skip }, async (t) => {
      await using server = await start();
      await using store = await open(server.url);
      const size = async () => JSON.stringify(await readers[kind]?.(server.url)).length;
      // A place in Memcached has no expiry. Instead, a queue has at most 2,000 places, of 13 bytes each. The
      // first scenario fills it, so the second could show nothing more.
      const [deaths, slack, count] =
        kind === 'Memcached' ? [2_200, 26_000, 1] : [20, 200, Infinity];
      // etcd gives a place only to a store that watches the lock.
      await using _watch = await store.watch?.('lock', () => {});
      for (const { title, isShared, live, die } of scenarios.slice(0, count)) {
        if (isShared && !canShare) continue;
        const tokens = [newToken(), newToken()] as const;
        await t.test(title, async () => {
          await live(store, tokens);
          const before = await size();
          for (let round = 0; round < deaths; round++) await die(store, newToken());
          await eventually(`about ${before} bytes again`, async () => {
            await live(store, tokens);
            return (await size()) < before + slack;
          });
        });
        for (const token of tokens.toReversed()) await store.release('lock', token);
      }
    });
  }
});
