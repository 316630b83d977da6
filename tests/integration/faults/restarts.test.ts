/** A server restarts without its data. The holder must find that out long before its next renewal is due. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { describe, test } from 'node:test';
import { ROOT_CONTEXT } from '@opentelemetry/api';
import { AsyncLocalStorageContextManager } from '@opentelemetry/context-async-hooks';
import { acquire, type Lease, type LockStore, lead, subscribe } from 'dlock-js';
import { IoredisStore } from 'dlock-js/ioredis';
import { openStore } from 'dlock-js/open';
import { RedisStore } from 'dlock-js/redis';
import { Cluster } from 'ioredis';
import * as redis6 from 'redis';
import * as redis4 from 'redis4';
import * as redis5 from 'redis5';
import { eventually } from '../../../src/testing/fixture.js';
import { clients, connected, type OpeningClient } from '../../support/clients.js';
import { openIoredis, openNodeRedis } from '../../support/sentinel-clients.js';
import { ask } from '../../support/servers/ports.js';
import { type SentinelGroup, startSentinel } from '../../support/servers/sentinel.js';
import { type OwnServer, startMemcached, startRedis } from '../../support/servers.js';

/** Without an owner to record, the first renewal is due after eight hours. */
const options = { ttl: 86_400_000, owner: false } as const;
const ignore = () => {};

interface Scene {
  readonly restart: () => Promise<void>;
  readonly store: LockStore;
}
type SetUp = (stack: AsyncDisposableStack) => Promise<Scene>;

const opened = async (stack: AsyncDisposableStack, url: string) =>
  stack.use(await openStore(url, options));

async function startAlone(stack: AsyncDisposableStack, isRedis = true) {
  const server = stack.use<OwnServer>(await (isRedis ? startRedis() : startMemcached()));
  return { ...server, url: `${isRedis ? 'redis' : 'memcache'}://127.0.0.1:${server.port}` };
}

/** Starts a cluster of one node, which gets its slots again after a restart if it has forgotten them. */
async function startNode(stack: AsyncDisposableStack) {
  const settings = ['--cluster-enabled', 'yes', '--cluster-announce-ip', '127.0.0.1'];
  const node = stack.use(await startRedis(settings, { onHost: true }));
  const serve = async () => {
    await ask(node.port, 'CLUSTER ADDSLOTSRANGE 0 16383');
    const serves = async () => /state:ok/.test(`${await ask(node.port, 'CLUSTER INFO')}`);
    await eventually('the cluster serves', serves, 60_000);
  };
  await serve();
  return { ...node, restart: () => node.restart().then(serve) };
}

async function startWatched(stack: AsyncDisposableStack) {
  const master = stack.use(await startRedis([], { onHost: true }));
  const watch = `sentinel monitor main 127.0.0.1 ${master.port} 1`;
  const { port } = stack.use(await startSentinel(watch));
  const sentinels = [{ host: '127.0.0.1', port }];
  const group = { name: 'main', sentinels } as Partial<SentinelGroup> as SentinelGroup;
  return { restart: master.restart, group, url: `redis+sentinel://127.0.0.1:${port}/main` };
}

const setUps: Record<string, SetUp> = {};
const { glide: _, ...thatTell } = clients;
for (const [name, open] of Object.entries(thatTell)) {
  setUps[name] = async (stack) => {
    const { url, restart } = await startAlone(stack, name !== 'memcache-client');
    const client = stack.use(await connected<OpeningClient>(open(url)));
    return { restart, store: client.createStore(options) };
  };
}
for (const kind of ['Redis', 'Memcached']) {
  setUps[`openStore on ${kind}`] = async (stack) => {
    const { url, restart } = await startAlone(stack, kind === 'Redis');
    return { restart, store: await opened(stack, url) };
  };
}
for (const [version, library] of Object.entries({ 4: redis4, 5: redis5, 6: redis6 })) {
  setUps[`a cluster of node-redis ${version}`] = async (stack) => {
    const { url, restart } = await startNode(stack);
    const client = (library as typeof redis6).createCluster({ rootNodes: [{ url }] });
    await client.on('error', ignore).connect();
    stack.defer(() => client.disconnect());
    return { restart, store: new RedisStore(client, options) };
  };
}
const sentinels: Record<string, typeof openIoredis> = {
  ioredis: openIoredis,
  'node-redis 5': (group, given) => openNodeRedis(group, given, redis5.createSentinel as never),
  'node-redis 6': openNodeRedis,
};
for (const [name, open] of Object.entries(sentinels)) {
  setUps[`a sentinel of ${name}`] = async (stack) => {
    const { group, restart } = await startWatched(stack);
    const { store, close } = await open(group, options as object);
    stack.defer(async () => void (await close()));
    return { restart, store };
  };
}
Object.assign(setUps, {
  async 'a pool of node-redis'(stack) {
    const { url, restart } = await startAlone(stack);
    const pool = redis6.createClientPool({ url }).on('error', ignore);
    await pool.connect();
    stack.defer(() => pool.destroy());
    return { restart, store: new RedisStore(pool, options) };
  },
  async 'node-redis, after the application has awaited its ready event'(stack) {
    const { url, restart } = await startAlone(stack);
    const client = redis6.createClient({ url });
    stack.defer(() => client.destroy());
    // Removing that listener leaves the client with a table of listeners that gets no events.
    await Promise.all([client.connect(), once(client, 'ready')]);
    return { restart, store: new RedisStore(client.on('error', ignore), options) };
  },
  async 'ioredis, after the application has removed all ready listeners'(stack) {
    const { url, restart } = await startAlone(stack);
    const { client, createStore } = stack.use(await connected(clients['ioredis 6'](url)));
    const store = createStore(options);
    await (await acquire(store, 'import')).release();
    client.removeAllListeners('ready');
    return { restart, store };
  },
  async 'a cluster of ioredis'(stack) {
    const { url, restart } = await startNode(stack);
    const client = new Cluster([url]).on('error', ignore);
    stack.defer(() => client.disconnect());
    return { restart, store: new IoredisStore(client, options) };
  },
  async 'openStore on a cluster'(stack) {
    const { url, restart } = await startNode(stack);
    return { restart, store: await opened(stack, url.replace('redis', 'redis+cluster')) };
  },
  async 'openStore through Sentinel'(stack) {
    const { url, restart } = await startWatched(stack);
    return { restart, store: await opened(stack, url) };
  },
  async 'a quorum, of which two members restart'(stack) {
    const members = [await startAlone(stack), await startAlone(stack), await startAlone(stack)];
    const restart = async () => {
      for (const member of members.slice(1)) await member.restart();
    };
    return { restart, store: await opened(stack, members.map(({ url }) => url).join()) };
  },
} satisfies Record<string, SetUp>);

describe('a holder learns that the server has restarted', { concurrency: 3 }, () => {
  for (const [name, setUp] of Object.entries(setUps)) {
    test(name, async () => {
      await using stack = new AsyncDisposableStack();
      const { store, restart } = await setUp(stack);
      const { signal } = await acquire(store, 'import');
      await restart();
      await eventually('the lease is lost', () => signal.aborted, 60_000);
      assert.equal(signal.reason.reason, 'not-ours');
    });
  }
});

test('a lease survives a broken connection with one renewal', async () => {
  await using server = await startRedis();
  await using client = await connected(clients['ioredis 6'](server.url));
  const lease = await acquire(client.createStore(options), 'survivor');
  let renewals = 0;
  using _events = {
    [Symbol.dispose]: subscribe('renewed', ({ name }) => (renewals += Number(name === 'survivor'))),
  };
  await ask(server.port, 'CLIENT KILL TYPE normal', 60_000);
  await eventually('the lease is renewed', () => renewals > 0, 60_000);
  assert.deepEqual([await lease.release(), renewals], [true, 1]);
});

test('node-redis still tells the application of errors after a lease, and wrappers share one listener', async () => {
  await using server = await startRedis();
  const client = await redis6.createClient({ url: server.url }).connect();
  using _client = { [Symbol.dispose]: () => client.destroy() };
  const wrapped = () => new RedisStore(client.withCommandOptions({ timeout: 60_000 }), options);
  await (await acquire(new RedisStore(client), 'import')).release();
  for (let request = 0; request < 20; request++)
    await (await acquire(wrapped(), 'import')).release();
  assert.equal(client.listenerCount('ready'), 1);
  let errors = 0;
  client.on('error', () => errors++);
  const { signal } = await acquire(wrapped(), 'import');
  await server.restart();
  await eventually('the lease is lost', () => signal.aborted, 60_000);
  assert.ok(errors > 0);
});

test('a client whose listeners OpenTelemetry wraps gets only one', async () => {
  await using server = await startRedis();
  await using opened = await connected(clients['node-redis 6'](server.url));
  new AsyncLocalStorageContextManager().bind(ROOT_CONTEXT, opened.client);
  const before = opened.client.listenerCount('ready');
  const store = opened.createStore();
  for (let request = 0; request < 3; request++) await (await acquire(store, 'import')).release();
  assert.equal(opened.client.listenerCount('ready'), before + 1);
});

describe('two leaders do not overlap after a restart', { concurrency: 2 }, () => {
  for (const kind of ['Redis', 'Memcached']) {
    test(kind, async () => {
      await using stack = new AsyncDisposableStack();
      const { url, restart } = await startAlone(stack, kind === 'Redis');
      const [first, second] = [await opened(stack, url), await opened(stack, url)];
      const name = `leader on ${kind}`;
      const shutdown = new AbortController();
      const terms: { lease: Lease; overlaps: boolean }[] = [];
      const body = async (lease: Lease) => {
        terms.push({ lease, overlaps: terms.some((term) => term.lease.held) });
        await once(lease.signal, 'abort');
      };
      const campaign = (store: LockStore) =>
        assert.rejects(lead(store, name, body, { signal: shutdown.signal }), /abort/);
      const leading = [campaign(first)];
      await eventually('one leads', () => terms.length === 1, 60_000);
      let isRefused = false;
      stack.defer(subscribe('refused', (event) => (isRefused ||= event.name === name)));
      leading.push(campaign(second));
      await eventually('the other stands by', () => isRefused, 60_000);
      await restart();
      await eventually('one leads again', () => terms.length > 1, 60_000);
      shutdown.abort();
      await Promise.all(leading);
      assert.deepEqual(
        terms.map(({ overlaps }) => overlaps),
        [false, false],
      );
    });
  }
});
