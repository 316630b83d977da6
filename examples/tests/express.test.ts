/** The example for Express. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { after, afterEach, beforeEach, describe, mock, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { tryAcquire } from '../../src/api/acquire.js';
import { subscribe } from '../../src/base/events.js';
import { openStore } from '../../src/open/index.js';
import { MemoryStore } from '../../src/stores/memory/index.js';
import { eventually } from '../../src/testing/fixture.js';
import { startRedis } from '../../tests/support/servers.js';
import { buildApp, type Payments } from '../express-idempotent.js';
import { twoStores } from './two-stores.js';

describe('idempotent payments', () => {
  const servers: Server[] = [];
  after(() => {
    for (const server of servers) {
      server.close();
      server.closeAllConnections();
    }
  });

  let logged = '';
  beforeEach(() => {
    logged = '';
    mock.method(console, 'error', (error: unknown) => {
      logged += `${error}\n`;
    });
  });
  afterEach(() => mock.restoreAll());

  /** Starts an app on its own port, and returns its URL. */
  async function listen(...built: Parameters<typeof buildApp>): Promise<string> {
    const server = createServer(buildApp(...built)).listen(0, '127.0.0.1');
    servers.push(server);
    await once(server, 'listening');
    return `http://127.0.0.1:${(server.address() as AddressInfo).port}/payments`;
  }

  const pay = (url: string, key: string, signal: AbortSignal | null = null) => {
    const headers = { 'Content-Type': 'application/json', 'Idempotency-Key': key };
    return fetch(url, { method: 'POST', headers, body: '{"amount":42}', signal });
  };

  /** The payments of two servers. Each payment takes until `until` resolves. */
  function sharedPayments(until: () => Promise<unknown> = async () => {}) {
    const made: string[] = [];
    const kept = new Map<string, object>();
    const payments: Payments = {
      find: async (key) => kept.get(key),
      async make(key, order, signal) {
        made.push(key);
        await until();
        signal.throwIfAborted();
        kept.set(key, { key, order });
        return { key, order };
      },
    };
    return { made, payments };
  }

  test('a repeated request waits for the first one on another server, and gets its result', async () => {
    const { made, payments } = sharedPayments(() => sleep(300));
    const urls = await Promise.all(twoStores().map((store) => listen(store, payments)));
    const replies = await Promise.all([...urls, ...urls].map((url) => pay(url, 'a')));
    const paid = { key: 'a', order: { amount: 42 } };
    for (const reply of replies) assert.deepEqual(await reply.json(), paid);
    assert.deepEqual(made, ['a']);
    // Another key means another payment.
    assert.equal((await pay(urls[0] ?? '', 'b')).status, 200);
    assert.deepEqual(made, ['a', 'b']);
  });

  test('a client that disconnects stops waiting, but a payment that has started is completed', async () => {
    let hasStarted = false;
    let mayFinish = false;
    const { made, payments } = sharedPayments(() => {
      hasStarted = true;
      return eventually('the payment may finish', () => mayFinish, 60_000);
    });
    const urls = await Promise.all(twoStores().map((store) => listen(store, payments)));
    const [url = '', other = ''] = urls;
    const told: string[] = [];
    const unsubscribes = [
      subscribe('refused', ({ name }) => told.push(`${name} refused`)),
      subscribe('abandoned', ({ name, reason }) => told.push(`${name} abandoned: ${reason}`)),
    ];
    const hangUp = new AbortController();
    const first = pay(url, 'c', hangUp.signal);
    await eventually('the payment starts', () => hasStarted);
    const second = pay(other, 'c', hangUp.signal);
    await eventually('the second request waits', () => told.includes('payment c refused'));
    hangUp.abort();
    await assert.rejects(first, { name: 'AbortError' });
    await assert.rejects(second, { name: 'AbortError' });
    await eventually('the second request stops waiting', () =>
      told.includes('payment c abandoned: abort'),
    );
    for (const unsubscribe of unsubscribes) unsubscribe();
    const third = pay(url, 'c');
    mayFinish = true;
    assert.equal((await third).status, 200);
    assert.deepEqual(made, ['c']);
  });

  test('a request that has waited for too long gets 409 with Retry-After', async () => {
    const store = new MemoryStore();
    await using lease = await tryAcquire(store, 'payment d');
    assert.ok(lease);
    const reply = await pay(await listen(store, sharedPayments().payments), 'd');
    assert.deepEqual([reply.status, reply.headers.get('Retry-After')], [409, '5']);
  });

  test('an outage of the store is logged, and means 503 with Retry-After', async () => {
    await using redis = await startRedis();
    await using store = await openStore(redis.url);
    await redis.kill();
    const reply = await pay(await listen(store, sharedPayments().payments), 'd');
    assert.deepEqual([reply.status, reply.headers.get('Retry-After')], [503, '5']);
    assert.match(logged, /StoreError/);
    assert.deepEqual(await reply.json(), { error: 'Payments are unavailable' });
  });

  test('a failed payment is logged, and means 500 without a stack', async () => {
    const { payments } = sharedPayments(() => Promise.reject(new Error('the bank is closed')));
    const reply = await pay(await listen(new MemoryStore(), payments), 'd');
    assert.deepEqual([reply.status, reply.headers.get('Retry-After')], [500, null]);
    assert.equal(await reply.text(), 'Internal Server Error');
    assert.match(logged, /the bank is closed/);
  });

  test('a payment that fails after its client has disconnected is logged', async () => {
    const hangUp = new AbortController();
    const { payments } = sharedPayments(async () => {
      hangUp.abort();
      await disconnected;
      throw new Error('the card has expired');
    });
    const url = await listen(new MemoryStore(), payments);
    const disconnected = new Promise((resolve) => {
      servers.at(-1)?.once('request', (_request, response) => response.once('close', resolve));
    });
    await assert.rejects(pay(url, 'd', hangUp.signal), { name: 'AbortError' });
    await eventually('the failure is logged', () => logged.includes('the card has expired'));
  });

  test('malformed JSON means 400 without a stack', async () => {
    const url = await listen(new MemoryStore(), sharedPayments().payments);
    const headers = { 'Content-Type': 'application/json', 'Idempotency-Key': 'd' };
    const reply = await fetch(url, { method: 'POST', headers, body: '{"amount":' });
    assert.deepEqual([reply.status, await reply.text()], [400, 'Bad Request']);
  });

  test('a request without a key is rejected', async () => {
    const { made, payments } = sharedPayments();
    const url = await listen(new MemoryStore(), payments);
    assert.equal((await fetch(url, { method: 'POST' })).status, 400);
    assert.deepEqual(made, []);
  });
});
