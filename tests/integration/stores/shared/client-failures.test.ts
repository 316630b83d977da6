/** Clients that were closed too early or have no connection, and users with few rights. */

import assert from 'node:assert/strict';
import { after, describe, test } from 'node:test';
import { acquire, type LockStore, StoreError, tryAcquire } from 'dlock-js';
import { MemcacheStore } from 'dlock-js/memcache';
import { RedisStore } from 'dlock-js/redis';
import { MemcacheClient } from 'memcache-client';
import { createClient, createClientPool } from 'redis';
import { createClientPool as createClientPool5 } from 'redis5';
import { eventually } from '../../../../src/testing/fixture.js';
import { type Connect, clients, redisClients } from '../../../support/clients.js';
import { itemOf } from '../../../support/memcached-talk.js';
import { documentedRights } from '../../../support/rights.js';
import { sharedMemcached, sharedRedis, startRedis } from '../../../support/servers.js';
import { assertWakes } from './client-cases.js';

const url = await sharedRedis();
const observer = await createClient({ url }).connect();
after(() => observer.destroy());

const poolOf =
  (create: unknown): Connect =>
  async (to) => {
    const client = (create as typeof createClientPool)({ url: to });
    await client.connect();
    return {
      client,
      createStore: (options) => new RedisStore(client, options),
      close: () => client.close(),
      [Symbol.asyncDispose]: async () => client.destroy(),
    };
  };
const pools = {
  'a pool of node-redis 6': poolOf(createClientPool),
  'a pool of node-redis 5': poolOf(createClientPool5),
};

/** The operation has failed without waiting for the time limit. */
const atOnce = { name: 'StoreError', message: /^(?!.*no answer)/ };

describe('a client that was closed before its leases were released', () => {
  for (const [name, connect] of Object.entries({ ...redisClients, ...pools })) {
    for (const way of ['close', Symbol.asyncDispose] as const) {
      const closed = way === 'close' ? 'closed' : 'ended at once';
      test(`${name}, ${closed}: each operation fails, but leaving an "await using" block does not`, async () => {
        const client = await connect(url);
        const store = client.createStore();
        const [one, two] = [`one ${name} ${closed}`, `two ${name} ${closed}`];
        const released = await tryAcquire(store, one, { ttl: 600_000 });
        const disposed = await tryAcquire(store, two, { ttl: 600_000 });
        assert.ok(released && disposed);
        const waiting = assert.rejects(acquire(store, one), StoreError);
        await client[way]();
        await assert.rejects(tryAcquire(store, 'other'), atOnce);
        await assert.rejects(released.extend(), atOnce);
        await assert.rejects(released.release(), atOnce);
        await disposed[Symbol.asyncDispose]();
        await waiting;
        // Nothing was released. The locks expire by themselves.
        assert.equal(await observer.get(`dlock:${two}`), disposed.token);
      });
    }
  }

  test('memcache-client connects again by itself, so that the locks are released', async (t) => {
    const address = await sharedMemcached();
    const client = new MemcacheClient({ server: address });
    t.after(() => client.shutdown());
    const store = new MemcacheStore(client);
    const released = await tryAcquire(store, 'closed');
    const disposed = await tryAcquire(store, 'disposed');
    client.shutdown();
    await released?.extend();
    assert.equal(await released?.release(), true);
    await disposed?.[Symbol.asyncDispose]();
    assert.equal(await itemOf(address, 'dlock:closed'), undefined);
    assert.equal(await itemOf(address, 'dlock:disposed'), undefined);
    await using again = await tryAcquire(store, 'closed');
    assert.ok(again);
  });
});

describe('a request without an answer', () => {
  for (const [name, connect] of Object.entries(redisClients)) {
    test(`${name}: the error says that the client is not connected`, async () => {
      await using server = await startRedis();
      await using client = await connect(server.url);
      const store = client.createStore({ timeout: 300 });
      assert.equal(store.connected, true);

      await server.freeze();
      await assert.rejects(tryAcquire(store, 'import'), {
        message: /: no answer within 300 ms; if Redis is up, a blocking command/,
      });
      await server.thaw();

      await server.kill();
      await eventually('the client notices', () => store.connected === false);
      await assert.rejects(tryAcquire(store, 'import'), {
        name: 'StoreError',
        message:
          'The store failed to acquire lock "import": no answer within 300 ms; the client is not connected',
      });
    });
  }

  test('a pool does not report whether it is connected', () => {
    assert.equal(new RedisStore(createClientPool({ url })).connected, undefined);
  });
});

describe('a client that is still connecting', () => {
  for (const [name, open] of Object.entries(clients)) {
    if (name === 'memcache-client') continue;
    test(`${name}: its store can watch a lock`, async () => {
      await using client = await open(url);
      const store: LockStore = client.createStore();
      await using _watch = await store.watch?.(`early ${name}`, () => {});
      assert.equal((await observer.pubSubNumSub(`dlock:early ${name}`))[`dlock:early ${name}`], 1);
    });
  }

  test('node-redis 6: its store opens only one connection for wake-ups', async () => {
    await using server = await startRedis();
    await using client = await clients['node-redis 6'](server.url);
    await using _watch = await client.createStore().watch?.('import', () => {});
    // The server numbers all connections that it has ever had.
    const [own = 0, listening] = (await client.client.clientList()).map(({ id }) => id);
    assert.equal(listening, own + 1);
  });
});

describe('a user with only the documented rights, in database 3', () => {
  for (const [name, connect] of Object.entries(redisClients)) {
    test(`${name}: takes, extends and releases locks, and is woken`, async () => {
      await using server = await startRedis();
      await using scene = await sceneOn(server.url);
      await using client = await connect(scene.asUser);
      await assertWakes(client.createStore(), client.createStore(), 'import');
      assert.equal(await scene.inThree.exists('\0dlock:import'), 1);
      assert.deepEqual(await scene.denied(), []);
    });
  }

  // ioredis connects all the same: see redis/databases.test.ts.
  const nodeRedis = Object.entries(redisClients).filter(([name]) => name.startsWith('node-redis'));
  for (const [name, connect] of nodeRedis) {
    test(`${name}: without the right to select the database, the client does not connect`, async () => {
      await using server = await startRedis();
      await using scene = await sceneOn(server.url);
      await scene.admin.sendCommand(['ACL', 'SETUSER', 'dlock', '-select']);
      const connecting = connect(scene.asUser);
      await eventually('the command was denied', async () =>
        (await scene.denied()).includes('select'),
      );
      // The client keeps trying, and succeeds once it has the right.
      await scene.admin.sendCommand(['ACL', 'SETUSER', 'dlock', '+select']);
      await using client = await connecting;
      await using lease = await tryAcquire(client.createStore(), 'import');
      assert.equal(await scene.inThree.get('dlock:import'), lease?.token);
    });
  }
});

/** The user with the documented rights, its URL with database 3, and clients to observe it. */
async function sceneOn(to: string) {
  const admin = await createClient({ url: to }).connect();
  const inThree = await createClient({ url: to, database: 3 }).connect();
  for (const client of [admin, inThree]) client.on('error', () => {});
  for (const right of await documentedRights()) await admin.sendCommand(['ACL', ...right]);
  return {
    asUser: to.replace('redis://', 'redis://dlock:secret@').concat('/3'),
    admin,
    inThree,
    /** The denied commands, except those by which a client identifies itself, which are not needed. */
    async denied(): Promise<string[]> {
      const log = (await admin.sendCommand(['ACL', 'LOG'])) as unknown as { object: string }[];
      return log.map(({ object }) => object).filter((object) => !object.startsWith('client|'));
    },
    async [Symbol.asyncDispose]() {
      admin.destroy();
      inThree.destroy();
    },
  };
}
