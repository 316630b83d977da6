/** RedisStore, IoredisStore and GlideStore on a real Redis Cluster: three masters, three replicas. */

import assert from 'node:assert/strict';
import { after, describe, test } from 'node:test';
import { GlideClusterClient } from '@valkey/valkey-glide';
import { type LockStore, settled, tryAcquire } from 'dlock-js';
import { IoredisStore } from 'dlock-js/ioredis';
import { openStore } from 'dlock-js/open';
import { RedisStore } from 'dlock-js/redis';
import { GlideStore } from 'dlock-js/valkey-glide';
import { Cluster, Redis } from 'ioredis';
import { Cluster as Cluster5 } from 'ioredis5';
import { Cluster as ValkeyCluster } from 'iovalkey';
import { BasicPooledClientSideCache, createCluster, RESP_TYPES } from 'redis';
import { createCluster as createCluster4 } from 'redis4';
import { createCluster as createCluster5 } from 'redis5';
import { eventually, isFree, thief } from '../../../../src/testing/fixture.js';
import { randomNames } from '../../../support/random-names.js';
import { documentedRights } from '../../../support/rights.js';
import { startCluster } from '../../../support/servers/cluster.js';
import { ask } from '../../../support/servers/ports.js';
import { assertWakes, type Open, testClient } from '../shared/client-cases.js';

const servers = await startCluster();
after(() => servers.stop());
const nodes = servers.nodes.map(({ port }) => ({ host: '127.0.0.1', port }));

const numbersAsStrings = { commandOptions: { typeMapping: { [RESP_TYPES.NUMBER]: String } } };

/** Version 4 modifies `rootNodes`, so each client gets its own. */
async function nodeRedis(create: unknown = createCluster, options: object = {}) {
  const client = (create as typeof createCluster)({
    rootNodes: [{ url: servers.url }],
    ...options,
  });
  await client.on('error', () => {}).connect();
  const close = () => (create === createCluster4 ? client.disconnect() : client.destroy());
  return { store: new RedisStore(client), client, close };
}

function ioredis(Client: unknown = Cluster, options: object = {}) {
  const client = new (Client as typeof Cluster)(nodes, { slotsRefreshTimeout: 30_000, ...options });
  return { store: new IoredisStore(client), close: () => client.disconnect() };
}

const nodeRedis4 = () => nodeRedis(createCluster4);
const nodeRedis5 = () => nodeRedis(createCluster5);
const ioredis5 = () => ioredis(Cluster5);
const iovalkey = () => ioredis(ValkeyCluster);

async function glide() {
  const timeouts = { requestTimeout: 30_000, advancedConfiguration: { connectionTimeout: 10_000 } };
  const open = () => GlideClusterClient.createClient({ addresses: nodes, ...timeouts });
  const [client, listener] = await Promise.all([open(), open()]);
  const close = () => {
    client.close();
    listener.close();
  };
  return { store: new GlideStore(client, { listener }), close };
}

/** The same clients, set to return numbers as strings. */
const inStrings: Record<string, Open> = {
  'node-redis 6': () => nodeRedis(createCluster, numbersAsStrings),
  'node-redis 5': () => nodeRedis(createCluster5, numbersAsStrings),
  'ioredis 6': () => ioredis(Cluster, { redisOptions: { stringNumbers: true } }),
  'ioredis 5': () => ioredis(Cluster5, { redisOptions: { stringNumbers: true } }),
};

const clients: Record<string, Open> = {
  'RedisStore, a cluster of node-redis 6': nodeRedis,
  'IoredisStore, a Cluster of ioredis 6': ioredis,
  'IoredisStore, a Cluster of iovalkey': iovalkey,
  'GlideStore, a GlideClusterClient': glide,
};
for (const [name, open] of Object.entries(clients)) testClient(name, open);
testClient('RedisStore, a cluster of node-redis 4', nodeRedis4, {
  skip: {
    'any string works as a name, and different strings name different locks':
      'fails for names with {} before another {, which has a test of its own',
  },
});

/** How many MOVED errors all nodes have sent. */
async function redirections(): Promise<number> {
  const answers = nodes.map(({ port }) => ask(port, 'INFO errorstats'));
  const counts = (await Promise.all(answers)).map(
    (answer) => /^errorstat_MOVED:count=(\d+)/m.exec(answer ?? '')?.[1] ?? 0,
  );
  return counts.reduce<number>((sum, count) => sum + Number(count), 0);
}

/** How many connections subscribe to a channel, on all nodes together. */
async function listeners(channel: string): Promise<number> {
  const answers = nodes.map(({ port }) => ask(port, `PUBSUB NUMSUB "${channel}"`));
  const counts = (await Promise.all(answers)).map((answer) => /:(\d+)\s*$/.exec(answer ?? '')?.[1]);
  return counts.reduce((sum, count) => sum + Number(count), 0);
}

/** Starts to move the slot of a key from its master to another one. */
async function moveSlotOf(key: string) {
  const clients = nodes.map((node) => new Redis(node));
  const [any] = clients as [Redis];
  const slot = await any.cluster('KEYSLOT', key);
  const ids = await Promise.all(clients.map((client) => client.cluster('MYID')));
  const ranges = await any.cluster('SLOTS');
  const masters = ranges.map(([from, to, master]) => {
    const id = `${master?.[2]}`;
    const client = clients[ids.indexOf(id)] as Redis;
    return { client, id, isOwner: Number(from) <= slot && slot <= Number(to) };
  });
  const from = masters.find(({ isOwner }) => isOwner);
  const to = masters.find(({ isOwner }) => !isOwner);
  assert.ok(from && to);
  await to.client.cluster('SETSLOT', slot, 'IMPORTING', from.id);
  await from.client.cluster('SETSLOT', slot, 'MIGRATING', to.id);
  const end = async () => {
    for (const { client } of [from, to]) await client.cluster('SETSLOT', slot, 'STABLE');
  };
  /** How many TRYAGAIN errors all nodes have sent since the start. */
  const refusals = async () => {
    const stats = await Promise.all(clients.map((client) => client.info('errorstats')));
    const counts = stats.map((text) => /^errorstat_TRYAGAIN:count=(\d+)/m.exec(text)?.[1] ?? 0);
    return counts.reduce<number>((sum, count) => sum + Number(count), 0) - before;
  };
  let before = 0;
  before = await refusals();
  return {
    end,
    refusals,
    source: from.client,
    async [Symbol.asyncDispose]() {
      await end();
      for (const client of clients) client.disconnect();
    },
  };
}

/**
 * Makes each replica a master, one after another. A master votes once per epoch, and only in the newest one. If two
 * replicas asked for votes at once, one could lose, and Redis would abandon its failover.
 */
async function promoteReplicas(): Promise<void> {
  const clients = nodes.map((node) => new Redis(node));
  try {
    const roles = await Promise.all(clients.map((client) => client.role()));
    const replicas = clients.filter((_, index) => roles[index]?.[0] === 'slave');
    assert.equal(replicas.length, 3);
    for (const replica of replicas) {
      const id = await replica.cluster('MYID');
      await replica.cluster('FAILOVER');
      await eventually('all nodes know the new master', async () => {
        const views = await Promise.all(clients.map((client) => client.cluster('SLOTS')));
        return views.every((ranges) => ranges.some(([, , master]) => master?.[2] === id));
      });
    }
  } finally {
    for (const client of clients) client.disconnect();
  }
}

describe('cluster', () => {
  const braces = '{ } {} {}x }{ {a} x{a}y {}{a} a}b {{a}} {é} é🔒'.split(' ');
  const names = [...new Set([...braces, ...randomNames(100)])];

  for (const [name, open] of Object.entries(clients)) {
    test(`${name}: lock and fence are in the same slot, whatever the name`, async (t) => {
      const { store, close } = await open();
      t.after(close);
      const leases = await Promise.all(names.map((each) => tryAcquire(store, each)));
      for (const [index, lease] of leases.entries()) {
        assert.ok(Number(lease?.fence) > 0, JSON.stringify(names[index]));
      }
      assert.ok((await Promise.all(leases.map((lease) => lease?.release()))).every(Boolean));
    });
  }

  test('a release wakes a waiting process, whichever nodes and clients the two processes use', async (t) => {
    const all = [await nodeRedis(), await nodeRedis4(), ioredis()];
    for (const { close } of all) t.after(close);
    const stores: LockStore[] = all.map(({ store }) => store);
    const pairs = stores.flatMap((holder) => stores.map((waiter) => [holder, waiter] as const));
    for (const [index, [holder, waiter]] of pairs.entries()) {
      const lock = `woken ${index}`;
      await assertWakes(holder, waiter, lock);
      await eventually('nobody listens', async () => (await listeners(`dlock:${lock}`)) === 0);
    }
  });

  test('a store still listens after the application has reconnected its client', async (t) => {
    const { store, client, close } = await nodeRedis();
    t.after(close);
    const readyAtWake = new Set<boolean>();
    await using _watch = await store.watch('reopened', () => readyAtWake.add(client.isReady));
    readyAtWake.clear();
    client.destroy();
    await client.connect();
    assert.ok(!readyAtWake.has(false), 'a caller was woken before the client could serve it');
    await assertWakes(store, store, 'reopened');
  });

  test('a keyPrefix without a hash tag is an error with advice, and leaves no lock', async (t) => {
    const plain = await nodeRedis(createCluster, { keyPrefix: 'tenant:' });
    const tagged = await nodeRedis(createCluster, { keyPrefix: '{tenant}:' });
    for (const { close } of [plain, tagged]) t.after(close);
    await assert.rejects(
      plain.store.acquire('import', thief, 60_000),
      /CROSSSLOT.*without a keyPrefix/,
    );
    assert.equal(await plain.client.exists('dlock:import'), 0);
    assert.ok(await isFree(tagged.store, 'import'));
  });

  test('a user needs only the documented rights', async (t) => {
    const admins = nodes.map(({ port }) => new Redis(port));
    t.after(() => admins.forEach((admin) => void admin.disconnect()));
    for (const right of await documentedRights()) {
      for (const admin of admins) await admin.call('ACL', ...right);
    }
    const user = { username: 'dlock', password: 'secret' };
    const one = await nodeRedis(createCluster, { defaults: user });
    const two = ioredis(Cluster, { redisOptions: user });
    for (const { close } of [one, two]) t.after(close);
    await assertWakes(one.store, two.store, 'permitted');
    await assertWakes(two.store, one.store, 'permitted');
    // Both clients try to name their connections and to identify themselves, and continue if that is denied.
    const logs = await Promise.all(admins.map((admin) => admin.call('ACL', 'LOG')));
    const denied = (logs.flat() as string[][]).map((entry) => entry[entry.indexOf('object') + 1]);
    assert.deepEqual(
      denied.filter((object) => !/^client\|set(name|info)$/.test(object ?? '')),
      [],
    );
  });

  const pipelining = { 'ioredis 6': Cluster, 'ioredis 5': Cluster5, iovalkey: ValkeyCluster };
  for (const [name, Client] of Object.entries(pipelining)) {
    test(`${name} with enableAutoPipelining: requests of the same tick go to the right nodes`, async (t) => {
      const { store, close } = ioredis(Client, { enableAutoPipelining: true });
      t.after(close);
      const locks = Array.from({ length: 20 }, (_, index) => `pipelined by ${name} ${index}`);
      const leases = await Promise.all(locks.map((lock) => tryAcquire(store, lock)));
      assert.ok(leases.every((lease) => lease?.held));
      await Promise.all(leases.map((lease) => lease?.extend()));
      const released = await Promise.all(leases.map((lease) => lease?.release()));
      assert.ok(released.every((each) => each === true));
    });
  }

  for (const [name, open] of Object.entries(inStrings)) {
    test(`${name} set to return numbers as strings: every operation works`, async (t) => {
      const { store, close } = await open();
      t.after(close);
      await assertWakes(store, store, 'strings');
    });
  }

  test('a client that is connected to a single node extends leases in different slots', async (t) => {
    const client = new Redis(servers.url);
    t.after(() => client.disconnect());
    const store = new IoredisStore(client);
    const names: string[] = [];
    for (let index = 0; names.length < 4; index++) {
      // Two of three names belong to other nodes. The client does not follow the redirection, and fails.
      const attempt = await store.acquire(`${index}`, thief, 60_000).catch(() => undefined);
      if (attempt?.granted) names.push(`${index}`);
    }
    const extended = await Promise.all(names.map((name) => store.extend(name, thief, 60_000)));
    assert.deepEqual(extended, [true, true, true, true]);
  });

  const byFunction: Open = () => {
    const client = new Cluster(nodes, { slotsRefreshTimeout: 30_000 });
    const store = new RedisStore((command, args) => client.call(command.toLowerCase(), ...args));
    return { store, close: () => client.disconnect() };
  };
  for (const [name, open] of Object.entries({ ...clients, 'a command function': byFunction })) {
    test(`${name}: while a slot moves, a renewal that would record the owner succeeds`, async (t) => {
      const { store, close } = await open();
      t.after(close);
      const key = `owned by ${name}`;
      assert.ok((await store.acquire(key, thief, 600_000)).granted);
      await using _move = await moveSlotOf(`dlock:${key}`);
      assert.equal(await store.extend(key, thief, 600_000, 1, { label: 'web-3', since: 0 }), true);
    });

    test(`${name}: while a slot moves, a renewal without an owner keeps the fence, and is never refused`, async (t) => {
      const { store, close } = await open();
      t.after(close);
      const key = `fenced by ${name}`;
      assert.ok((await store.acquire(key, thief, 600_000)).granted);
      await using move = await moveSlotOf(`dlock:${key}`);
      const fence = `\0dlock:${key}`;
      assert.equal(await store.extend(key, thief, 3_600_000, 1), true);
      await eventually(
        'the fence is kept',
        async () => (await move.source.pttl(fence)) > 3_600_000,
      );
      // The node now takes the fence for a key that has moved.
      await move.source.del(fence);
      assert.equal(await store.extend(key, thief, 3_600_000, 1), true);
      assert.equal(await move.refusals(), 0);
    });
  }

  // ioredis itself retries 16 times, and then throws an error of its own.
  const moving = [
    ['node-redis', nodeRedis, 1],
    ['ioredis', ioredis, 20],
  ] as const;
  for (const [name, open, refusals] of moving) {
    test(`${name}: while a slot moves, its leases can be renewed, and requests with several keys are retried`, async (t) => {
      const { store, close } = await open();
      t.after(close);
      const key = `moving by ${name}`;
      const lease = await tryAcquire(store, key);
      await using move = await moveSlotOf(`dlock:${key}`);
      await lease?.extend();
      const attempt = tryAcquire(store, `{dlock:${key}}`);
      await eventually(
        'the nodes answer TRYAGAIN',
        async () => (await move.refusals()) >= refusals,
      );
      await move.end();
      assert.ok(await attempt);
    });
  }

  const opened: Open = async () => {
    const store = await openStore(servers.url.replace(':', '+cluster:'));
    return { store, close: () => store.close() };
  };
  for (const [name, open] of Object.entries({
    'node-redis': nodeRedis,
    ioredis,
    openStore: opened,
  })) {
    test(`${name}: if the move of a slot stalls, the error names that`, async (t) => {
      const { store, close } = await open();
      t.after(close);
      const key = `stalled for ${name}`;
      assert.ok((await store.acquire(key, thief, 600_000)).granted);
      await using move = await moveSlotOf(`dlock:${key}`);
      await assert.rejects(
        tryAcquire(store, `{dlock:${key}}`),
        /no answer.*TRYAGAIN.*slot is moving/,
      );
      await move.end();
      await settled(store);
    });
  }

  test('waiting for a lock does not clear the client-side cache', async (t) => {
    const clientSideCache = new BasicPooledClientSideCache();
    const { store, client, close } = await nodeRedis(createCluster, { RESP: 3, clientSideCache });
    t.after(close);
    await client.set('cached', 'value');
    assert.equal(await client.get('cached'), 'value');
    assert.equal(clientSideCache.size(), 1);
    await assertWakes(store, store, 'cached');
    await eventually('the store unsubscribes', async () => (await listeners('dlock:cached')) === 0);
    assert.equal(clientSideCache.size(), 1);
    assert.equal(await client.get('cached'), 'value');
    assert.equal(clientSideCache.stats().hitCount, 1);
  });

  test('all clients, including older versions, exclude each other, and need no redirections', async (t) => {
    const stores: LockStore[] = [];
    for (const open of [nodeRedis, nodeRedis5, nodeRedis4, ioredis, ioredis5]) {
      const { store, close } = await open();
      t.after(close);
      stores.push(store);
    }
    const before = await redirections();
    for (const store of stores) {
      for (const name of ['one', 'two', 'three', 'four', 'five']) {
        await using lease = await tryAcquire(store, name);
        await lease?.extend();
        for (const other of stores) assert.equal(await tryAcquire(other, name), null);
        assert.equal(await lease?.release(), true);
      }
    }
    assert.equal(await redirections(), before);
  });

  test('node-redis 4 and 5 fail for names with {} before another {, since they ask the wrong node', async (t) => {
    for (const open of [nodeRedis4, nodeRedis5]) {
      const { store, close } = await open();
      // A client that is closed while it follows a redirection would connect to all nodes, and leak.
      t.after(async () => {
        await settled(store);
        await close();
      });
      const before = await redirections();
      const attempt = tryAcquire(store, '{}{a}', { ttl: 1_000 });
      await assert.rejects(attempt, { name: 'StoreError', message: /MOVED/ });
      assert.ok((await redirections()) > before, 'the nodes have sent redirections');
      await using lease = await tryAcquire(store, '{}a');
      assert.ok(lease);
    }
  });

  test('after a failover, leases can be renewed and locks can be taken', async (t) => {
    const stores: Record<string, LockStore> = {};
    const all = { ...clients, nodeRedis4, nodeRedis5, ioredis5 };
    for (const [name, open] of Object.entries(all)) {
      const { store, close } = await open();
      t.after(close);
      stores[name] = store;
    }
    const opened = Object.entries(stores);
    const leases = await Promise.all(opened.map(([name, store]) => tryAcquire(store, name)));
    await promoteReplicas();
    for (const [index, [name, store]] of opened.entries()) {
      await leases[index]?.extend();
      assert.equal(await leases[index]?.release(), true, name);
      await eventually(`${name} finds the new masters`, () => isFree(store, name));
    }
  });
});
