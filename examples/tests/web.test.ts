/** The examples for web servers. */
import assert from 'node:assert/strict';
import { rm } from 'node:fs/promises';
import { describe, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { createClient } from 'redis';
import { tryAcquire } from '../../src/api/acquire.js';
import { StoreError } from '../../src/base/errors/errors.js';
import { openStore } from '../../src/open/index.js';
import { FileStore } from '../../src/stores/file/index.js';
import { MemoryStore } from '../../src/stores/memory/index.js';
import { RedisStore } from '../../src/stores/redis/index.js';
import { eventually } from '../../src/testing/fixture.js';
import { startRedis } from '../../tests/support/servers.js';
import { compile } from '../../tests/support/workers.js';
import { buildServer, type PlaceOrder } from '../fastify-per-customer.js';
import { ownDirectory, twoStores } from './two-stores.js';

describe('the server that handles the orders of a customer one at a time', {
  concurrency: true,
}, () => {
  /** Sends two requests, and returns the most orders that were placed at the same time. */
  async function placeTwo(urls: [string, string]) {
    let placing = 0;
    let most = 0;
    const placeOrder: PlaceOrder = async (customer, signal) => {
      placing++;
      most = Math.max(most, placing);
      if (urls[0] === urls[1]) await sleep(200, undefined, { signal });
      else await eventually('both are placed at once', () => most === 2);
      placing--;
      return { customer };
    };
    const servers = twoStores().map((store) => buildServer(store, placeOrder));
    const requests = servers.map((server, index) => server.inject().post(urls[index] ?? ''));
    const replies = await Promise.all(requests);
    const customers = replies.map((reply) => reply.json().customer);
    return { most, customers, codes: replies.map(({ statusCode }) => statusCode) };
  }

  test('two orders of one customer do not overlap on two servers', async () => {
    const { most, customers, codes } = await placeTwo([
      '/customers/42/orders',
      '/customers/42/orders',
    ]);
    assert.deepEqual(
      { most, customers, codes },
      { most: 1, customers: ['42', '42'], codes: [200, 200] },
    );
  });

  test('orders of two customers may overlap', async () => {
    const { most, customers } = await placeTwo(['/customers/42/orders', '/customers/43/orders']);
    assert.deepEqual({ most, customers }, { most: 2, customers: ['42', '43'] });
  });

  test('a request that has waited for too long gets 409 with Retry-After', async () => {
    const store = new MemoryStore();
    await using lease = await tryAcquire(store, 'customer 42');
    assert.ok(lease);
    const server = buildServer(store, () => assert.fail('this must not run'));
    const { statusCode, headers } = await server.inject().post('/customers/42/orders');
    assert.deepEqual([statusCode, headers['retry-after']], [409, '5']);
  });

  test('an order is aborted when the lease is lost', async (t) => {
    t.mock.method(console, 'error', () => {});
    const directory = ownDirectory();
    const server = buildServer(new FileStore(directory, { ttl: 4_000 }), async (_, signal) => {
      await rm(directory, { recursive: true });
      return sleep(60_000, {}, { signal });
    });
    const { statusCode } = await server.inject().post('/customers/42/orders');
    assert.equal(statusCode, 500);
  });
});

test('Fastify logs an outage of the store, and answers 503 without its address', async (t) => {
  const log = t.mock.method(console, 'error', () => {});
  await using redis = await startRedis();
  await using store = await openStore(redis.url);
  const server = buildServer(store, async () => ({}));
  await redis.kill();
  const { statusCode, body } = await server.inject().post('/customers/42/orders');
  assert.deepEqual({ statusCode, body }, { statusCode: 503, body: '' });
  assert.ok(log.mock.calls.some(({ arguments: [error] }) => error instanceof StoreError));
});

test("Fastify keeps the status of a client's mistake", async () => {
  await using store = await openStore('memory:');
  const server = buildServer(store, () => {
    throw Object.assign(new Error('no such article'), { statusCode: 404 });
  });
  assert.equal((await server.inject().post('/customers/42/orders')).statusCode, 404);
});

test('a route handler keeps its connection when its file is reloaded, and answers 503 in an outage', async (t) => {
  await using server = await startRedis();
  const before = process.env.DLOCK_STORE;
  process.env.DLOCK_STORE = server.url;
  const own = createClient({ url: server.url });
  own.on('error', () => {});
  await own.connect();
  const clients = async () => String(await own.sendCommand(['CLIENT', 'LIST', 'TYPE', 'normal']));
  const count = async () => (await clients()).trim().split('\n').length - 1;

  const program = compile(new URL('../nextjs-route.ts', import.meta.url));
  const post = async (version: number) => {
    const route = await import(`${program}?v=${version}`);
    return route.POST(new Request('http://127.0.0.1/api/report', { method: 'POST' }));
  };
  try {
    // Loading the file, as `next build` does, opens no store, which would need DLOCK_STORE.
    await import(`${program}?v=0`);
    assert.equal('lockStore' in globalThis, false);
    for (const version of [1, 2, 3]) {
      const reply = await post(version);
      assert.deepEqual([reply.status, await reply.json()], [200, { rows: 42 }]);
      assert.equal(await count(), 1);
    }
    const lease = await tryAcquire(new RedisStore(own), 'report');
    assert.ok(lease);
    assert.equal((await post(4)).status, 409);
    await lease.release();

    const log = t.mock.method(console, 'error', () => {});
    await server.kill();
    const outage = await post(4);
    assert.deepEqual([outage.status, await outage.json()], [503, { error: 'Try again later' }]);
    assert.ok(log.mock.calls.some(({ arguments: [error] }) => error.code === 'ERR_DLOCK_STORE'));
    await server.restart();
    await eventually('it works again', async () => (await post(4)).status === 200);
  } finally {
    const { lockStore } = globalThis as { lockStore?: Promise<{ close(): Promise<void> }> };
    await (await lockStore)?.close();
    own.destroy();
    if (before === undefined) delete process.env.DLOCK_STORE;
    else process.env.DLOCK_STORE = before;
  }
});
