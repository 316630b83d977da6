/** IoredisStore on real servers, with ioredis 6. */

import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { inspect } from 'node:util';
import { acquire, locked, StoreError, tryAcquire } from 'dlock-js';
import { IoredisStore } from 'dlock-js/ioredis';
import { Cluster, Redis, type RedisOptions } from 'ioredis';
import { eventually, isFree, thief } from '../../../../src/testing/fixture.js';
import { scriptCallsIn } from '../../../support/commandstats.js';
import { startFaultyProxy } from '../../../support/proxy/faulty.js';
import { resp } from '../../../support/proxy/resp.js';
import { documentedRights } from '../../../support/rights.js';
import { type OwnServer, sharedRedis, startRedis } from '../../../support/servers.js';
import { assertWakes, testClient } from '../shared/client-cases.js';

const url = await sharedRedis();

type Options = Omit<RedisOptions, 'replyMapping'>;

/** A client that is closed at the end of its block. Its errors are reported by its commands. */
function connect(to = url, options: Options = {}) {
  const client = new Redis(to, options);
  client.on('error', () => {});
  return Object.assign(client, {
    async [Symbol.asyncDispose]() {
      client.disconnect();
    },
  });
}

function open() {
  const client = connect();
  return { store: new IoredisStore(client), close: () => client.disconnect() };
}
testClient('IoredisStore, ioredis 6', open);

describe('ioredis: keys and clients', () => {
  test('the database and the key prefix of the client apply to the lock and its fence', async () => {
    await using client = connect(url, { db: 4, keyPrefix: 'tenant:' });
    await using reader = connect(url, { db: 4 });
    await using lease = await tryAcquire(new IoredisStore(client), 'import');
    assert.equal(await reader.get('tenant:dlock:import'), lease?.token);
    assert.equal(await reader.get('tenant:\0dlock:import'), `${lease?.fence}`);
    await using other = await tryAcquire(new IoredisStore(reader), 'import');
    assert.ok(other, 'another prefix, another lock');
  });

  test('a waiting process is woken despite a key prefix', async () => {
    await using client = connect(url, { keyPrefix: 'tenant:' });
    await using other = connect(url, { keyPrefix: 'tenant:' });
    await assertWakes(new IoredisStore(client), new IoredisStore(other), 'woken');
  });

  test('locks that are released together are published without the key prefix', async () => {
    await using client = connect(url, { keyPrefix: 'tenant:' });
    await using listener = connect(url);
    const store = new IoredisStore(client);
    const names = ['one', 'two', 'three'].map((name) => `given back ${name}`);
    for (const name of names) await store.acquire(name, thief, 60_000);
    const heard = new Set<string>();
    listener.on('message', (channel) => heard.add(channel));
    await listener.subscribe(...names.map((name) => `dlock:${name}`));
    const released = await Promise.all(names.map((name) => store.release(name, thief)));
    assert.deepEqual(released, [true, true, true]);
    await eventually('all are heard', () => heard.size === names.length);
  });

  test('an error does not contain the token, at any depth', async () => {
    await using client = connect();
    await client.rpush('dlock:a list', 'x');
    const error = await tryAcquire(new IoredisStore(client), 'a list').catch((error) => error);
    assert.match(error.message, /WRONGTYPE/);
    assert.doesNotMatch(inspect(error, { depth: 9 }), /\b[0-9a-f]{32}\b/);
  });

  test('the socket of the client buffers the requests of one tick', async () => {
    await using client = connect();
    await client.ping();
    const attempt = new IoredisStore(client).acquire('corked', thief, 1_000);
    assert.equal(client.stream.writableCorked, 1);
    await attempt;
  });

  test('a client with automatic pipelining works', async () => {
    await using client = connect(url, { enableAutoPipelining: true });
    const store = new IoredisStore(client);
    const names = Array.from({ length: 50 }, (_, index) => `gathered ${index}`);
    const leases = await Promise.all(names.map((name) => tryAcquire(store, name)));
    assert.deepEqual(
      await Promise.all(leases.map((lease) => lease?.release())),
      names.map(() => true),
    );
  });

  test('a key prefix that separates lock and fence in a Cluster is rejected before any request', () => {
    const cluster = new Cluster([url], { lazyConnect: true, keyPrefix: 'tenant:' });
    assert.throws(() => new IoredisStore(cluster), { name: 'RangeError', message: /"tenant:"/ });
    assert.equal(cluster.status, 'wait');
  });
});

test('ioredis: a user needs only the documented rights', async () => {
  await using server = await startRedis();
  await using admin = connect(server.url);
  const [least = [], waking = [], ...ofClients] = await documentedRights();
  for (const right of [least, ...ofClients]) await admin.call('ACL', ...right);
  const user = { username: 'dlock', password: 'secret' };
  // The client may not identify itself either. It would go on, but the server would log that.
  await using client = connect(server.url, { ...user, disableClientInfo: true });
  const store = new IoredisStore(client);
  const first = await acquire(store, 'import');
  await first.extend();
  const other = new IoredisStore(client);
  assert.equal(await tryAcquire(other, 'import'), null);
  const waiting = acquire(other, 'import');
  const denied = async () => JSON.stringify(await admin.call('ACL', 'LOG'));
  await eventually('it may not subscribe', async () => /"subscribe"/.test(await denied()));
  await admin.call('ACL', ...waking);
  await admin.call('ACL', 'LOG', 'RESET');
  await eventually('it subscribes', async () => {
    return (await admin.pubsub('CHANNELS', 'dlock:import')).length === 1;
  });
  assert.equal(await first.release(), true);
  assert.equal(await (await waiting).release(), true);
  assert.equal(await denied(), '[]');
});

/** A server and a client to look into it, for all tests of a block. */
function setTheScene(): { server: OwnServer & { url: string }; admin: Redis } {
  const scene = {} as ReturnType<typeof setTheScene>;
  before(async () => {
    scene.server = await startRedis();
    scene.admin = connect(scene.server.url);
  });
  after(async () => {
    scene.admin.disconnect();
    await scene.server.stop();
  });
  return scene;
}

describe('ioredis: commands that the client sends again after a reconnect', () => {
  const scene = setTheScene();

  const evals = async () => scriptCallsIn(await scene.admin.info('commandstats'));

  test('an acquire that is executed twice is one lease with one fence', async () => {
    await using proxy = await startFaultyProxy(scene.server.port, resp);
    await using client = connect(`redis://127.0.0.1:${proxy.ports[0]}`);
    const before = await evals();
    const lost = proxy.dropReply(resp.acquire);
    const acquiring = tryAcquire(new IoredisStore(client), 'twice', { ttl: 60_000 });
    await lost;
    const fence = await scene.admin.get('\0dlock:twice');
    assert.ok(fence, 'the first one was carried out');
    await using lease = await acquiring;
    assert.equal((await evals()) - before, 2);
    assert.equal(await scene.admin.get('dlock:twice'), lease?.token);
    assert.equal(`${lease?.fence}`, fence);
    assert.equal(await scene.admin.get('\0dlock:twice'), fence);
    assert.equal(await lease?.release(), true);
    assert.equal(await scene.admin.exists('dlock:twice'), 0);
  });

  test('an extension that is executed twice counts as one', async () => {
    await using proxy = await startFaultyProxy(scene.server.port, resp);
    await using client = connect(`redis://127.0.0.1:${proxy.ports[0]}`);
    await using lease = await tryAcquire(new IoredisStore(client), 'extended');
    const lost = proxy.dropReply(resp.extend);
    await lease?.extend(60_000);
    await lost;
    assert.equal(lease?.held, true);
    assert.ok((await scene.admin.pttl('dlock:extended')) > 50_000);
  });

  test('a release that is executed twice is reported as uncertain, and releases no other lease', async () => {
    await using proxy = await startFaultyProxy(scene.server.port, resp);
    await using client = connect(`redis://127.0.0.1:${proxy.ports[0]}`);
    const lease = await tryAcquire(new IoredisStore(client), 'released');
    assert.ok(lease);
    void proxy.dropReply(resp.release);
    await assert.rejects(lease.release(), /connection was lost meanwhile/);
    assert.equal(await scene.admin.exists('dlock:released'), 0);
    void proxy.dropReply(resp.release);
    const outcome = await locked(new IoredisStore(client), 'released', () => 'done');
    assert.deepEqual(outcome, { ran: true, value: 'done' });
  });

  test('with maxRetriesPerRequest: 0, the command fails instead', async () => {
    await using proxy = await startFaultyProxy(scene.server.port, resp);
    const options = { maxRetriesPerRequest: 0 };
    await using client = connect(`redis://127.0.0.1:${proxy.ports[0]}`, options);
    const store = new IoredisStore(client);
    const lease = await tryAcquire(store, 'doubtful');
    void proxy.dropReply(resp.release);
    await assert.rejects(async () => lease?.release(), StoreError);
    await eventually('the lock can be taken', async () => {
      await using next = await tryAcquire(store, 'doubtful');
      return next !== null;
    });
  });

  test('an acquire that the client gave up while it was offline takes no lock', async () => {
    await using client = connect(scene.server.url);
    await client.ping();
    const store = new IoredisStore(client, { timeout: 300, ttl: 60_000 });
    await scene.server.kill();
    await assert.rejects(tryAcquire(store, 'offline'), StoreError);
    await scene.server.restart();
    await eventually('the queue is sent', async () => (await evals()) >= 2);
    await using other = connect(scene.server.url);
    await eventually('the lock can be taken', () => isFree(new IoredisStore(other), 'offline'));
  });
});

describe('ioredis: waking waiting processes', () => {
  const scene = setTheScene();

  const connections = async () =>
    String(await scene.admin.call('CLIENT', 'LIST'))
      .trim()
      .split('\n').length;

  for (const options of [
    {},
    { lazyConnect: true },
    { enableOfflineQueue: false },
    { autoResubscribe: false },
  ] as Options[]) {
    test(`a client with ${JSON.stringify(options)} is woken, even after its subscriber was replaced`, async () => {
      await using client = connect(scene.server.url, options);
      if (options.lazyConnect) await client.connect();
      await eventually('it is connected', () => client.status === 'ready');
      const store = new IoredisStore(client);
      let wakes = 0;
      const watch = await store.watch('killed', () => wakes++);
      await scene.admin.call('CLIENT', 'KILL', 'TYPE', 'pubsub');
      await eventually('it is woken, since it may have missed a release', () => wakes > 0);
      await assertWakes(new IoredisStore(scene.admin), store, 'killed');
      await watch[Symbol.asyncDispose]();
      await eventually('the connection is closed', async () => (await connections()) === 2);
    });
  }

  test('if no subscriber can connect, the wait still ends in time', async () => {
    await using client = connect(scene.server.url);
    await client.ping();
    const other = new IoredisStore(scene.admin);
    await other.acquire('refused', thief, 60_000);
    await scene.admin.config('SET', 'requirepass', 'secret');
    const store = new IoredisStore(client);
    await assert.rejects(acquire(store, 'refused', { wait: 1_200 }), { code: 'ERR_DLOCK_TIMEOUT' });
    await scene.admin.config('SET', 'requirepass', '');
    await eventually(
      'the client has stopped reconnecting',
      async () => (await connections()) === 2,
    );
  });
});

test('a client of Sentinel is refused unless it follows a planned failover', () => {
  const options = { name: 'main', sentinels: [{ host: '127.0.0.1', port: 1 }], lazyConnect: true };
  const storeWith = (more: object) => new IoredisStore(new Redis({ ...options, ...more }));
  assert.throws(() => storeWith({}), /^RangeError: .*two holders: .*failoverDetector: true$/);
  assert.ok(storeWith({ failoverDetector: true }));
});
