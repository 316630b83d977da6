/** Many grants in one round trip: the callers of a shared lock, and the names of `acquireAll`. */
import assert from 'node:assert/strict';
import { AsyncLocalStorage } from 'node:async_hooks';
import { randomUUID } from 'node:crypto';
import { after, describe, test } from 'node:test';
import { acquire, acquireAll, type LockStore, settled, subscribe, tryAcquireAll } from 'dlock-js';
import { openStore } from 'dlock-js/open';
import { RedisStore } from 'dlock-js/redis';
import { createClient, createSentinel } from 'redis';
import { eventually, thief } from '../../../../src/testing/fixture.js';
import { redisClients } from '../../../support/clients.js';
import { scriptCallsIn } from '../../../support/commandstats.js';
import { startSentinel } from '../../../support/servers/sentinel.js';
import { startRedis } from '../../../support/servers.js';

const server = await startRedis([], { onHost: true });
const sentinel = await startSentinel(`sentinel monitor main 127.0.0.1 ${server.port} 1`);
const admin = await createClient({ url: server.url }).connect();
after(async () => {
  admin.destroy();
  await sentinel.stop();
  await server.stop();
});

const times = <T>(length: number, make: (index: number) => T) =>
  Array.from({ length }, (_, index) => make(index));
const scriptCalls = async () => scriptCallsIn(await admin.info('commandstats'));

function newNames(length: number): string[] {
  const start = randomUUID();
  return times(length, (index) => `${start} ${100 + index}`);
}

function testRoundTrips(name: string, open: () => Promise<{ store: LockStore } & AsyncDisposable>) {
  test(`${name}: 300 callers of a shared lock need three scripts, and get growing fences`, async () => {
    await using opened = await open();
    for (const limit of [Infinity, 500]) {
      const [lock] = newNames(1) as [string];
      const before = await scriptCalls();
      const leases = await Promise.all(times(300, () => acquire(opened.store, lock, { limit })));
      assert.equal((await scriptCalls()) - before, 3);
      const fences = leases.map(({ fence }) => Number(fence));
      assert.deepEqual(fences, [...new Set(fences)].toSorted());
      assert.equal(Number(await admin.get(`\0dlock:${lock}`)), fences.at(-1));
      const released = await Promise.all(leases.map((lease) => lease.release()));
      assert.deepEqual(new Set(released), new Set([true]));
    }
  });

  for (const take of [acquireAll, tryAcquireAll]) {
    test(`${name}: ${take.name} sends all attempts before the first answer, and takes no lock behind a held one`, async () => {
      await using opened = await open();
      const names = newNames(100);
      await admin.set(`dlock:${names[0]}`, thief);
      const before = await scriptCalls();
      const signal = new AbortController();
      const refused = take(opened.store, names, { signal: signal.signal }).catch(() => null);
      await eventually('all are sent', async () => (await scriptCalls()) - before >= 100);
      signal.abort();
      assert.equal(await refused, null);
      assert.equal(await settled(opened.store), true);
      // A grant would have left a fence.
      assert.equal(await admin.exists(names.map((name) => `\0dlock:${name}`)), 0);

      await using leases = await take(opened.store, newNames(100));
      assert.equal(leases?.held, true);
    });
  }
}

for (const [name, connect] of Object.entries(redisClients)) {
  testRoundTrips(name, async () => {
    const client = await connect(server.url);
    const store = client.createStore();
    return { store, [Symbol.asyncDispose]: async () => client[Symbol.asyncDispose]() };
  });
}

testRoundTrips('openStore', async () => {
  const store = await openStore(server.url);
  await store.release('connect', thief);
  return { store, [Symbol.asyncDispose]: () => store.close() };
});

async function throughSentinel(nodeClientOptions = {}) {
  const sentinelRootNodes = [{ host: '127.0.0.1', port: sentinel.port }];
  const client = createSentinel({ name: 'main', sentinelRootNodes, nodeClientOptions });
  await client.on('error', () => {}).connect();
  return { store: new RedisStore(client), [Symbol.asyncDispose]: () => client.destroy() };
}

testRoundTrips('Sentinel', async () => {
  const opened = await throughSentinel();
  await opened.store.release('connect', thief);
  return opened;
});

test('a refused call for 300 names does not overflow the limited queue of a sentinel', async (t) => {
  await using opened = await throughSentinel({ commandsQueueMaxLength: 100 });
  const errors: unknown[] = [];
  t.after(subscribe('store-error', ({ error }) => errors.push(error.message)));
  const names = newNames(300);
  await admin.set(`dlock:${names.at(-1)}`, thief);
  assert.equal(await tryAcquireAll(opened.store, names), null);
  assert.equal(await settled(opened.store), true);
  assert.deepEqual(errors, []);
});

test('many calls at once do not overflow the limited queue of a sentinel', async () => {
  await using opened = await throughSentinel({ commandsQueueMaxLength: 100 });
  await opened.store.release('connect', thief);
  const groups = await Promise.all(times(8, () => tryAcquireAll(opened.store, newNames(20))));
  for (const leases of groups) assert.equal(await leases?.release(), true);
});

describe('attempts that share a script', () => {
  const store = new RedisStore(admin);
  const ask = async (lock: string, tokens: string, limit: number, ttl = 60_000) => {
    const answers = [...tokens].map((token) => store.acquireShared(lock, token, ttl, limit));
    return (await Promise.all(answers)).map(({ granted }) => Number(granted)).join('');
  };

  test('stay within the limit, and a holder that asks again is granted the lock again', async () => {
    assert.equal(await ask('limited', 'ab', 4), '11');
    assert.equal(await ask('limited', 'cadebf', 4), '111010');
    assert.equal(await admin.zCard('\0\0\0\0\0\0\0\0dlock:limited'), 4);
  });

  test('are refused by an exclusive holder, and do not overtake the queue', async () => {
    await store.acquire('exclusive', thief, 60_000);
    assert.equal(await ask('exclusive', 'abc', 9), '000');
    await store.acquire('exclusive', 'writer', 60_000, 60_000);
    await admin.del('dlock:exclusive');
    assert.equal(await ask('exclusive', 'abc', 9), '100');
  });

  test('neither shorten the lock nor outlast it', async () => {
    await ask('lasting', 'ab', 9, 600_000);
    await ask('lasting', 'cda', 9, 1_000);
    assert.ok((await admin.pTTL('dlock:lasting')) > 500_000);
    await ask('lasting', 'efg', 9, 900_000);
    const [last] = await admin.zRangeWithScores('\0\0\0\0\0\0\0\0dlock:lasting', -1, -1);
    assert.ok((await admin.pExpireTime('dlock:lasting')) >= Number(last?.score));
  });

  test('go to their own databases if a Proxy behind the client chooses these', async (t) => {
    const clients = await Promise.all(
      [1, 2].map((database) => admin.duplicate({ database }).connect()),
    );
    t.after(() => clients.map((client) => client.destroy()));
    const tenant = new AsyncLocalStorage<number>();
    const proxy = new Proxy(admin, {
      get(_, key) {
        if (key === 'withCommandOptions') return undefined;
        const client = clients[tenant.getStore() ?? 0] as object;
        const value = Reflect.get(client, key);
        return typeof value === 'function' ? value.bind(client) : value;
      },
    });
    const store = new RedisStore(Object.create(proxy));
    const ask = (index: number) => store.acquireShared('tenants', `${index}`, 60_000, 9);
    await Promise.all(times(2, (index) => tenant.run(index, ask, index)));
    const holders = clients.map((client) => client.zRange('\0\0\0\0\0\0\0\0dlock:tenants', 0, -1));
    assert.deepEqual(await Promise.all(holders), [['0'], ['1']]);
  });
});

test('attempts that share a script are all refused by a server that evicts keys', async (t) => {
  await using evicting = await startRedis([
    '--maxmemory',
    '50mb',
    '--maxmemory-policy',
    'allkeys-lru',
  ]);
  const client = await createClient({ url: evicting.url })
    .on('error', () => {})
    .connect();
  t.after(() => client.destroy());
  const store = new RedisStore(client);
  const attempts = [...'ab'].map((token) => store.acquireShared('shared', token, 60_000, 9));
  await Promise.all(attempts.map((attempt) => assert.rejects(attempt, /maxmemory-policy/)));
  assert.equal(await client.dbSize(), 0);
});

test('a chained attempt that arrives again is granted again, even if the previous lock is gone', async () => {
  const store: LockStore = new RedisStore(admin);
  const previous = { name: 'first', token: 'a' };
  const ask = (token: string) =>
    store.dlockInternals?.chainedAcquire?.call(store, 'second', token, 60_000, undefined, previous);
  await store.acquire('first', 'a', 60_000);
  const granted = await ask('b');
  await store.release('first', 'a');
  assert.equal(granted?.granted, true);
  assert.deepEqual(await ask('b'), granted);
  assert.deepEqual(await ask('c'), { granted: false, dlockIsSkipped: true });
});

test('several locks are taken on a server that refuses keys of different slots in one script', async (t) => {
  await using node = await startRedis(['--cluster-enabled', 'yes']);
  const client = await createClient({ url: node.url })
    .on('error', () => {})
    .connect();
  t.after(() => client.destroy());
  await client.clusterAddSlotsRange({ start: 0, end: 16_383 });
  await eventually('it is up', async () => /cluster_state:ok/.test(await client.clusterInfo()));
  for (const take of [acquireAll, tryAcquireAll]) {
    await using leases = await take(new RedisStore(client), newNames(20));
    assert.equal(leases?.held, true);
  }
});
