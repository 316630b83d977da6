/** The stores read how much a client can take from its fields. These tests fail if a new version drops such a field. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { GlideClusterClient } from '@valkey/valkey-glide';
import { acquire, type LockStore } from 'dlock-js';
import { MongoStore } from 'dlock-js/mongodb';
import { MysqlStore } from 'dlock-js/mysql';
import { openStore } from 'dlock-js/open';
import { PostgresStore } from 'dlock-js/postgres';
import { RedisStore } from 'dlock-js/redis';
import { GlideStore } from 'dlock-js/valkey-glide';
import * as mariadb from 'mariadb';
import { MongoClient } from 'mongodb';
import { createClient, createClientPool, createCluster } from 'redis';
import { eventually } from '../../../../src/testing/fixture.js';
import { openGlide } from '../../../support/glide.js';
import { openDatabase } from '../../../support/mysql.js';
import { startCluster } from '../../../support/servers/cluster.js';
import { startMongodbAlone, withoutMongodb } from '../../../support/servers/mongodb.js';
import { openSchema } from '../../../support/servers/postgres.js';
import { sharedRedis } from '../../../support/servers.js';

const url = await sharedRedis();
const namesTogether = (store: LockStore) => store.dlockInternals?.mostTogether?.severalLocks;
const ten = <T>(open: () => Promise<T>) => Promise.all(Array.from({ length: 10 }, open));

function without<Client extends object>(field: string, client: Client): Client {
  return Object.create(client, { [field]: { value: undefined } });
}

test('node-redis: attempts may fill a quarter of a limited queue, and 100 may wait in a pool', () => {
  const inFlight = (commandsQueueMaxLength: number) =>
    new RedisStore(createClient({ url, commandsQueueMaxLength })).maxAttemptsInFlight;
  assert.deepEqual([0, 1, 1_000, 10_000].map(inFlight), [1_000, 1, 250, 1_000]);
  assert.equal(new RedisStore(createClientPool({ url })).maxAttemptsInFlight, 100);
});

test('in a cluster, a limited queue bounds only the bursts, so that a node that hangs leaves room for the others', async (t) => {
  await using cluster = await startCluster();
  const client = createCluster({
    rootNodes: [{ url: cluster.url }],
    defaults: { commandsQueueMaxLength: 200 },
  });
  await client.on('error', () => {}).connect();
  t.after(() => client.destroy());
  const glide = await GlideClusterClient.createClient({
    addresses: cluster.nodes.map(({ port }) => ({ host: '127.0.0.1', port })),
    inflightRequestsLimit: 200,
    advancedConfiguration: { connectionTimeout: 10_000 },
  });
  t.after(() => glide.close());
  for (const store of [new RedisStore(client), new GlideStore(glide)]) {
    assert.deepEqual([store.maxAttemptsInFlight, namesTogether(store)], [1_000, 50]);
  }
  assert.equal(namesTogether(new RedisStore(without('masters', client))), Infinity);
});

test('GLIDE shows its limit, or its default counts', async () => {
  await using client = await openGlide(url, { inflightRequestsLimit: 200 });
  assert.equal(new GlideStore(client).maxAttemptsInFlight, 50);
  assert.equal(new GlideStore(without('config', client)).maxAttemptsInFlight, 250);
});

test('mongodb: fewer readers ask together if the client waits only briefly for a connection', () => {
  const readersTogether = (waitQueueTimeoutMS: number) => {
    // The client never connects.
    const client = new MongoClient('mongodb://127.0.0.1:1/dlock', { waitQueueTimeoutMS });
    return new MongoStore(client.db().collection('locks')).dlockInternals?.mostTogether?.oneLock;
  };
  assert.deepEqual([0, 1_000, 5_000].map(readersTogether), [Infinity, 16, Infinity]);
});

test('mongodb: that bound does not apply to the client of openStore', {
  skip: withoutMongodb,
}, async () => {
  await using server = await startMongodbAlone();
  await using store = await openStore(`${server.url}?waitQueueTimeoutMS=1000`, { timeout: 30_000 });
  await using _lease = await acquire(store, 'page', { limit: Infinity, waitForStore: true });
  assert.equal((store as LockStore).dlockInternals?.mostTogether, undefined);
});

test('mysql2: half of the idle connections are used together, or four if the pool hides them', async () => {
  await using database = await openDatabase();
  const { pool } = database;
  const store = new MysqlStore(pool);
  for (const connection of await ten(() => pool.getConnection())) connection.release();
  assert.equal(namesTogether(store), 5);
  const hiding = Object.create(pool, { pool: { value: without('_freeConnections', pool.pool) } });
  assert.equal(namesTogether(new MysqlStore(hiding)), 4);
});

test('mariadb: half of the idle connections are used together', async (t) => {
  await using database = await openDatabase();
  const pool = mariadb.createPool(database.url.replace('mysql:', 'mariadb:'));
  t.after(() => pool.end());
  const store = new MysqlStore(pool);
  await eventually('the pool has ten connections', () => pool.idleConnections() === 10);
  assert.equal(namesTogether(store), 5);
  await using _busy = await pool.getConnection();
  assert.equal(namesTogether(store), 4);
});

test('pg: without batches, half of the idle connections are used together, or four if the pool keeps none', async () => {
  await using database = await openSchema();
  const { pool } = database;
  assert.equal(namesTogether(new PostgresStore(pool)), 100);
  const store = new PostgresStore(new Proxy(pool, {}));
  for (const client of await ten(() => pool.connect())) client.release();
  assert.equal(namesTogether(store), 5);
  const query = pool.query('SELECT 1');
  assert.equal(namesTogether(store), 4, 'a query is about to take one');
  await query;
  for (const client of await ten(() => pool.connect())) client.release(true);
  assert.equal(namesTogether(store), 4);
});
