/** What `checkStore` finds on Redis and its clients. */
import assert from 'node:assert/strict';
import { after, describe, test } from 'node:test';
import { inspect } from 'node:util';
import { StoreError, subscribe, tryAcquire } from 'dlock-js';
import { checkStore } from 'dlock-js/check';
import { IoredisStore } from 'dlock-js/ioredis';
import { openStore } from 'dlock-js/open';
import { RedisStore } from 'dlock-js/redis';
import { GlideStore } from 'dlock-js/valkey-glide';
import { Redis, type RedisOptions } from 'ioredis';
import { createClient, createClientPool, createCluster } from 'redis';
import { eventually } from '../../../src/testing/fixture.js';
import { clients, connected, type OpeningClient } from '../../support/clients.js';
import { openGlide } from '../../support/glide.js';
import { documentedRights } from '../../support/rights.js';
import { startCluster } from '../../support/servers/cluster.js';
import { ask } from '../../support/servers/ports.js';
import { startSentinel } from '../../support/servers/sentinel.js';
import { startTwemproxy } from '../../support/servers/twemproxy.js';
import { startRedis } from '../../support/servers.js';
import { day, withWallClock } from '../../support/wall-clock.js';
import { assertFinds, assertUnsafe, startBalancer, withPort } from './findings.js';

const start = (settings = '') =>
  startRedis(`--appendonly yes --repl-diskless-sync-delay 0 ${settings}`.trim().split(' '), {
    onHost: true,
  });
const evicts = '--maxmemory 50mb --maxmemory-policy volatile-lru';
const [sound, evicting] = await Promise.all([start(), start(evicts)]);
after(() => Promise.all([sound.stop(), evicting.stop()]));

const socket = { highWaterMark: 2 ** 20, connectTimeout: 5_000 };
const ignore = () => {};

async function nodeRedis(url: string, options: object = { socket }) {
  const client = await createClient({ url, ...options })
    .on('error', ignore)
    .connect();
  const dispose = async () => client.destroy();
  return Object.assign(new RedisStore(client), { [Symbol.asyncDispose]: dispose });
}

function ioredis(options: Omit<RedisOptions, 'replyMapping'>) {
  const client = new Redis({ host: '127.0.0.1', socketTimeout: 60_000, ...options });
  const dispose = async () => client.disconnect();
  return Object.assign(new IoredisStore(client.on('error', ignore)), {
    [Symbol.asyncDispose]: dispose,
  });
}

async function startReplica(master: { port: number }, settings = '') {
  const replica = await start(`--replicaof 127.0.0.1 ${master.port} ${settings}`);
  const isUp = async () => /link_status:up/.test(`${await ask(replica.port, 'INFO replication')}`);
  await eventually('the replica has the data', isUp, 60_000);
  return replica;
}

describe('the server', { concurrency: 4 }, () => {
  test('as the manual describes it has no finding', async () => {
    await assertFinds(sound.url, {});
  });

  test('evicts only if it has a limit on its memory', async () => {
    await assertFinds(evicting.url, { eviction: /volatile-lru/ });
    await using unlimited = await start('--maxmemory-policy volatile-lru');
    await assertFinds(unlimited.url, {});
  });

  test('saves nothing', async () => {
    await using server = await start('--appendonly no');
    await assertFinds(server.url, { durability: /appendonly/ });
  });

  for (const isReadOnly of ['yes', 'no']) {
    test(`is a replica with replica-read-only ${isReadOnly}`, async () => {
      await using master = await start();
      await using replica = await startReplica(master, `--replica-read-only ${isReadOnly}`);
      await using both = await startBalancer([master, replica, replica, replica, replica]);
      await Promise.all([
        assertFinds(replica.url, { replica: /Connect to the master/ }),
        assertUnsafe(withPort(master.url, both), { replica: /Some connections/ }),
      ]);
    });
  }

  test('is one of two behind an address', async () => {
    await using other = await start();
    const creators = [openStore, nodeRedis, (url: string) => ioredis({ port: +new URL(url).port })];
    const checks = creators.map(async (create) => {
      await using balancer = await startBalancer([sound, other]);
      await using store = await create(withPort(sound.url, balancer));
      await assertUnsafe(store, { 'several-servers': /got a lock that another one held/ });
    });
    await Promise.all(checks);
  });

  test('still runs after its address has moved', async () => {
    await using next = await start();
    const servers = [sound];
    await using balancer = await startBalancer(servers);
    await using store = await openStore(withPort(sound.url, balancer));
    await using _lease = await tryAcquire(store, 'moved');
    servers[0] = next;
    await assertUnsafe(store, { 'several-servers': /has moved/ });
  });

  test('is behind twemproxy, which stays connected', async () => {
    await using proxy = await startTwemproxy('redis', evicting.port);
    await assertFinds(`${withPort(sound.url, proxy)}?protocol=2`, {
      eviction: /volatile-lru/,
      polling: /not woken/,
    });
  });

  test('is a cluster, of which each master is read', async () => {
    await using cluster = await startCluster();
    const url = cluster.url.replace('redis:', 'redis+cluster:');
    const durability = /appendonly/;
    await assertFinds(url, { durability });
    const options = { rootNodes: [{ url: cluster.url }], defaults: { socket } };
    const client = await createCluster(options).on('error', ignore).connect();
    await using _client = { [Symbol.asyncDispose]: async () => client.destroy() };
    await assertFinds(new RedisStore(client), { durability });
    await assertFinds(cluster.url, { 'cluster-node': /redis\+cluster:/ });
    for (const { port } of client.masters) {
      await ask(port, 'CONFIG SET maxmemory 50mb maxmemory-policy allkeys-lru');
      await assertFinds(url, { durability, eviction: new RegExp(`^[^\n]*port ${port}[^\n]*$`) });
      await ask(port, 'CONFIG SET maxmemory 0');
    }
  });

  test('gives a user with the permissions of the manual no false alarm', async () => {
    await using server = await start();
    const url = server.url.replace('//', '//dlock:secret@');
    const [basic = [], waking = []] = await documentedRights();
    const grant = (rights: string) => ask(server.port, `ACL ${rights}`);
    await grant(`${basic.join(' ')} -info`);
    await assertFinds(url, { eviction: /\+info/, polling: /not woken/ });
    const allowed = { 'eviction-allowed': /\+info/, polling: /not woken/ };
    await assertFinds(url, allowed, { allowEviction: true });
    await grant(`${waking.join(' ')} +info`);
    await assertFinds(url, {});
    await grant('SETUSER dlock -zcard');
    await assertFinds(url, { 'server-setting': /sorted sets/ });
    await grant('SETUSER dlock +zcard -pexpire');
    await assertFinds(url, { 'locks-fail': /permission/ });
    await grant('SETUSER dlock -eval -evalsha');
    await assertFinds(url, { 'locks-fail': /NOPERM/, 'settings-unread': /NOPERM/ });
  });

  test('is an outage if it is frozen or full', async () => {
    await using server = await start();
    await using store = await openStore(server.url, { timeout: 1_000 });
    await ask(server.port, 'CONFIG SET maxmemory 1');
    await assert.rejects(checkStore(store), { name: 'StoreError', message: /OOM/ });
    await server.freeze();
    await assert.rejects(checkStore(store), StoreError);
  });
});

describe('the client', { concurrency: 4 }, () => {
  const { 'memcache-client': _, ...toRedis } = clients;
  for (const [name, open] of Object.entries(toRedis)) {
    test(`${name} shows that the server evicts`, async () => {
      await using client = await connected<OpeningClient>(open(evicting.url));
      await assertFinds(client.createStore(), {
        eviction: /volatile-lru/,
        ...(name === 'glide'
          ? { 'one-connection': /cannot duplicate/ }
          : { 'client-setting': /highWaterMark|socketTimeout/ }),
      });
    });
  }

  test('as the manual describes it has no finding', async () => {
    await using first = await nodeRedis(sound.url);
    await using second = ioredis({ port: sound.port });
    await Promise.all([assertFinds(first, {}), assertFinds(second, {})]);
  });

  test('never reconnects', async () => {
    await using first = await nodeRedis(sound.url, {
      socket: { ...socket, reconnectStrategy: false },
    });
    await assertFinds(first, { 'client-setting': /reconnectStrategy/ });
    await using second = ioredis({ port: sound.port, retryStrategy: null });
    await assertFinds(second, { 'client-setting': /retryStrategy/ });
  });

  test('is GLIDE with its default time limit', async () => {
    const client = await openGlide(sound.url, { requestTimeout: 4_000 });
    await using _client = { [Symbol.asyncDispose]: async () => client.close() };
    await assertFinds(new GlideStore(client), {
      'client-setting': /requestTimeout: 5000/,
      'one-connection': /dlock --check/,
      polling: /listener/,
    });
  });

  test('is a pool or a function, which hide their options and connections', async () => {
    const pool = createClientPool({ url: sound.url }).on('error', ignore);
    await pool.connect();
    await using _pool = { [Symbol.asyncDispose]: async () => pool.destroy() };
    const expected = { 'one-connection': /dlock --check/, polling: /not woken/ };
    await assertFinds(new RedisStore(pool), {
      ...expected,
      'settings-unread': /cannot see the options/,
    });
    const store = new RedisStore((command, args) => pool.sendCommand([command, ...args]));
    await assertFinds(store, expected);
  });

  test('uses Sentinel', async () => {
    await using sentinel = await startSentinel(`sentinel monitor main 127.0.0.1 ${sound.port} 1`);
    const options = { name: 'main', sentinels: [{ host: '127.0.0.1', port: sentinel.port }] };
    await using careful = ioredis({ ...options, failoverDetector: true });
    await assertFinds(careful, {});
    await assertFinds(`redis+sentinel://127.0.0.1:${sentinel.port}/main`, {});
  });

  test('is still connected to the old master after a switchover', async () => {
    await using old = await start();
    await using next = await startReplica(old);
    const servers = [old];
    await using balancer = await startBalancer(servers);
    await using store = await nodeRedis(withPort(old.url, balancer));
    servers[0] = next;
    await ask(next.port, 'REPLICAOF NO ONE');
    await ask(old.port, `REPLICAOF 127.0.0.1 ${next.port}`);
    await assertFinds(store, {});
  });
});

test('the clock of this machine differs from that of the server', async () => {
  for (const ahead of [day, -day])
    await withWallClock(ahead, () => assertFinds(sound.url, { clock: /differ by 86\d{3} s/ }));
});

test('the location has the database and the prefixes of the client and the store', async () => {
  await using store = ioredis({ port: sound.port, db: 2, keyPrefix: 'shop:' });
  const { location } = await assertFinds(store, {});
  assert.match(location, /^Redis with run_id \w{12}, database 2, prefix "shop:dlock:"$/);
  const opened = await assertFinds(`${sound.url}/2`, {}, { prefix: 'shop:dlock:' });
  assert.equal(opened.location, location);
});

test('the check publishes no event, and leaves no lock and no connection', async (t) => {
  await using server = await start();
  await using store = await openStore(server.url);
  for (const event of ['granted', 'released', 'store-error'] as const)
    t.after(subscribe(event, () => assert.fail(event)));
  await assertFinds(store, {});
  assert.equal(await ask(server.port, 'KEYS dlock:*'), '*0\r\n');
  const isAlone = async () => /connected_clients:1\r/.test(`${await ask(server.port, 'INFO')}`);
  await eventually('only the question is connected', isAlone);
});

test('neither a report nor an error shows the password', async () => {
  // This server quotes the arguments of the commands that it does not know.
  const renamed = ['HELLO', 'AUTH'].flatMap((command) => ['--rename-command', command, '']);
  await using quoting = await startRedis(renamed);
  await using server = await start('--requirepass zq7Geheim');
  await using balancer = await startBalancer([server, ...Array(20).fill(quoting)]);
  const url = withPort(server.url.replace('//', '//default:zq7Geheim@'), balancer);
  await using store = await nodeRedis(url);
  const report = await assertFinds(store, { 'one-connection': /failed/, polling: /not woken/ });
  await using opened = await openStore(url);
  const error = await checkStore(opened).catch((error) => error);
  assert.ok(error instanceof StoreError);
  assert.doesNotMatch(inspect([report, error, store, opened], { depth: 9 }), /zq7Geheim/);
});
