/** Clients with unusual settings, and what the store's duplicate of a client shares with it. */

import assert from 'node:assert/strict';
import { EventEmitter, once } from 'node:events';
import { Socket } from 'node:net';
import { after, describe, test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { acquire, type LockStore } from 'dlock-js';
import { type IoredisClient, IoredisStore } from 'dlock-js/ioredis';
import { type RedisClient, RedisStore } from 'dlock-js/redis';
import { Redis } from 'ioredis';
import { Redis as Redis5 } from 'ioredis5';
import { BasicClientSideCache, createClient, createClientPool, RESP_TYPES } from 'redis';
import {
  BasicClientSideCache as BasicClientSideCache5,
  createClient as createClient5,
  createClientPool as createClientPool5,
} from 'redis5';
import { eventually, thief } from '../../../../src/testing/fixture.js';
import { redisClients } from '../../../support/clients.js';
import { passOn, startProxy } from '../../../support/proxy/proxy.js';
import { startRedis } from '../../../support/servers.js';
import { assertWakes, type Open, testClient } from './client-cases.js';

const server = await startRedis();
const { url } = server;
const admin = await createClient({ url }).connect();
after(async () => {
  admin.destroy();
  await server.stop();
});
const plain = new RedisStore(admin);

/** The number of connections that listen on a channel. */
const listeners = async (channel: string) =>
  Object.values(await admin.pubSubNumSub([channel])).reduce((sum, count) => sum + count, 0);

/** Waits for a lock, gets it after a wake-up, and releases it. By then, the duplicate has connected and closed. */
async function beWoken(
  store: LockStore,
  name: string,
  meanwhile: () => Promise<unknown> = async () => {},
): Promise<void> {
  const channel = `dlock:${name}`;
  await plain.acquire(name, thief, 60_000);
  const waiting = acquire(store, name);
  await eventually('the client subscribes', async () => (await listeners(channel)) === 1);
  await meanwhile();
  await plain.release(name, thief);
  assert.equal(await (await waiting).release(), true);
  await eventually('the subscription is closed', async () => (await listeners(channel)) === 0);
}

/** Maps every type of a reply to another type than by default. */
const mapped = {
  commandOptions: {
    typeMapping: {
      [RESP_TYPES.NUMBER]: String,
      [RESP_TYPES.DOUBLE]: String,
      [RESP_TYPES.SIMPLE_STRING]: Buffer,
      [RESP_TYPES.BLOB_STRING]: Buffer,
      [RESP_TYPES.MAP]: Map,
    },
  },
};

async function nodeRedis(client: RedisClient & { destroy(): void }) {
  await client.connect();
  return { store: new RedisStore(client), close: () => client.destroy() };
}

function ioredis(client: IoredisClient & { disconnect(): void }) {
  return { store: new IoredisStore(client), close: () => client.disconnect() };
}

const stringNumbers = true;
const inStrings: Record<string, Open> = {
  'node-redis 6': () => nodeRedis(createClient({ url, ...mapped })),
  'node-redis 6, RESP 2': () => nodeRedis(createClient({ url, RESP: 2, ...mapped })),
  'node-redis 5': () => nodeRedis(createClient5({ url, ...mapped })),
  'node-redis 6, withTypeMapping': () =>
    nodeRedis(createClient({ url }).withTypeMapping(mapped.commandOptions.typeMapping)),
  'a pool of node-redis 6': () => nodeRedis(createClientPool({ url, ...mapped })),
  'a pool of node-redis 5': () => nodeRedis(createClientPool5({ url, ...mapped })),
  'ioredis 6': () => ioredis(new Redis(url, { stringNumbers })),
  'ioredis 6, RESP 3': () =>
    ioredis(new Redis(url, { stringNumbers, protocol: 3, replyMapping: 'resp3' })),
  'ioredis 5': () => ioredis(new Redis5(url, { stringNumbers })),
};

describe('clients that return numbers as strings', () => {
  for (const [name, open] of Object.entries(inStrings)) {
    test(`${name}: every operation works, and returns numbers`, async (t) => {
      const { store, close } = await open();
      t.after(close);
      const granted = await store.acquire('strings', 'a', 60_000);
      assert.ok(granted.granted && Number.isSafeInteger(granted.fence));
      assert.deepEqual(await store.acquire('strings', 'a', 60_000), granted);
      const refused = await store.acquire('strings', 'b', 60_000);
      assert.ok(!refused.granted && Number.isSafeInteger(refused.retryAfter));
      assert.equal(await store.extend('strings', 'b', 60_000), false);
      assert.equal(await store.extend('strings', 'a', 60_000), true);
      assert.equal(await store.release('strings', 'b'), false);
      assert.equal(await store.release('strings', 'a'), true);
      if (!name.includes('pool')) await assertWakes(plain, store, 'strings');
    });
  }
});

testClient('node-redis 6 with other types', inStrings['node-redis 6'] as Open);

/** A provider with changing tokens, as cloud services have it. It counts its listeners. */
function countingProvider() {
  const provider = {
    type: 'streaming-credentials-provider' as const,
    listening: 0,
    most: 0,
    async subscribe() {
      provider.listening += 1;
      provider.most = Math.max(provider.most, provider.listening);
      const dispose = () => {
        provider.listening -= 1;
      };
      return [{ username: 'default', password: '' }, { dispose }] as [object, { dispose(): void }];
    },
    onReAuthenticationError() {},
  };
  return provider;
}

describe('what the duplicate of a client shares with it', () => {
  const caches = {
    'node-redis 6': {
      cache: () => new BasicClientSideCache(),
      open: (clientSideCache: BasicClientSideCache) =>
        createClient({ url, RESP: 3, clientSideCache }).connect(),
    },
    'node-redis 5': {
      cache: () => new BasicClientSideCache5(),
      open: (clientSideCache: BasicClientSideCache5) =>
        createClient5({ url, RESP: 3, clientSideCache }).connect(),
    },
  };
  for (const [name, { cache, open }] of Object.entries(caches)) {
    test(`${name}: the client-side cache keeps its entries and its statistics`, async (t) => {
      const ours = cache();
      const client = await open(ours as never);
      t.after(() => client.destroy());
      await admin.set('cached', 'before');
      assert.equal(await client.get('cached'), 'before');
      assert.deepEqual([ours.size(), ours.stats().missCount], [1, 1]);
      // The client is also notified of the lock's own keys, which the scripts have read.
      const losses: string[] = [];
      ours.on('invalidate', (key) => losses.push(String(key)));

      await beWoken(new RedisStore(client as ReturnType<typeof createClient>), `cached ${name}`);
      assert.deepEqual([ours.size(), ours.stats().missCount], [1, 1]);
      assert.deepEqual(
        losses.filter((key) => !key.endsWith(`dlock:cached ${name}`)),
        [],
      );
      assert.equal(await client.get('cached'), 'before');
      assert.equal(ours.stats().hitCount, 1);

      // The client is still notified when others write.
      await admin.set('cached', 'after');
      await eventually(
        'the client is notified',
        async () => (await client.get('cached')) === 'after',
      );
    });
  }

  const clients = {
    'node-redis 6': createClient,
    'node-redis 5': createClient5,
  };
  for (const [name, create] of Object.entries(clients)) {
    test(`${name}: a provider of credentials has no listener left once nobody waits`, async (t) => {
      const credentialsProvider = countingProvider();
      const client = await (create as typeof createClient)({
        url,
        name: 'shared',
        credentialsProvider: credentialsProvider as never,
      }).connect();
      t.after(() => client.destroy());
      assert.equal(credentialsProvider.listening, 1);
      await beWoken(new RedisStore(client), `provider ${name}`);
      assert.deepEqual([credentialsProvider.most, credentialsProvider.listening], [2, 1]);
      assert.equal(await client.clientGetName(), 'shared');
    });
  }

  for (const [name, connect] of Object.entries(redisClients)) {
    test(`${name}: no listener of the user is called because of the duplicate, and only one is added`, async () => {
      await using ours = await connect(url);
      const { client } = ours;
      const heard: string[] = [];
      for (const event of 'connect ready end close reconnecting message error'.split(' ')) {
        client.on(event, () => heard.push(event));
      }
      const count = () => client.eventNames().flatMap((event) => client.listeners(event)).length;
      const before = count();
      await beWoken(ours.createStore(), `heard ${name}`, () =>
        admin.sendCommand(['CLIENT', 'KILL', 'TYPE', 'pubsub']),
      );
      assert.deepEqual(heard, []);
      assert.equal(count(), before + 1);
    });

    test(`${name}: a duplicate that is abandoned while it connects is closed as well`, async () => {
      const wire = new EventEmitter();
      let holding = false;
      await using proxy = await startProxy(server.port, async (link) => {
        link.server.pause();
        if (holding) await once(wire, 'open');
        passOn(link);
      });
      await using ours = await connect(`redis://127.0.0.1:${proxy.port}`);
      const connections = async () => (await admin.clientList()).length;
      await eventually(
        'only this client and the admin are left',
        async () => (await connections()) === 2,
      );
      holding = true;
      const watching = ours.createStore({ timeout: 50 }).watch?.('given up', () => {});
      await assert.rejects(async () => watching, /not subscribed within 50 ms/);
      wire.emit('open');
      await delay(200);
      await eventually('the connection is closed', async () => (await connections()) === 2);
    });
  }

  // node-redis probes every 5 s by default.
  for (const [name, connect] of Object.entries(redisClients)) {
    if (!name.startsWith('ioredis')) continue;
    test(`${name}: a broken connection of the duplicate is noticed within seconds`, async (t) => {
      await using ours = await connect(url);
      const probing = t.mock.method(Socket.prototype, 'setKeepAlive');
      await beWoken(ours.createStore(), `probed ${name}`);
      const delays = probing.mock.calls.map(({ arguments: [, delay] }) => delay);
      assert.ok(delays.includes(5_000), `${delays}`);
    });
  }
});
