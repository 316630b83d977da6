/**
 * Failovers after which a client is still connected to the old master. That server is now a replica and refuses writes,
 * so the store needs a new connection.
 */
import assert from 'node:assert/strict';
import { EventEmitter } from 'node:events';
import { after, describe, test } from 'node:test';
import { acquire, tryAcquire } from 'dlock-js';
import { IoredisStore } from 'dlock-js/ioredis';
import { RedisStore } from 'dlock-js/redis';
import { Redis } from 'ioredis';
import { createClient, createClientPool } from 'redis';
import { eventually, isFree, thief } from '../../../../src/testing/fixture.js';
import { type Connect, clients, connected, type OpeningClient } from '../../../support/clients.js';
import { startRedis } from '../../../support/servers.js';
import { startEndpoint } from '../shared/vanishing.js';

const startPeer = (...args: string[]) => startRedis(args, { onHost: true });

const admins = new Map<number, Redis>();
after(() => {
  for (const admin of admins.values()) admin.disconnect();
});

async function command(port: number, name: string, ...words: string[]): Promise<unknown> {
  const admin = admins.get(port) ?? new Redis(port).on('error', () => {});
  admins.set(port, admin);
  return admin.call(name, ...words);
}

/** Starts a master and a replica behind one address, which leads to the master. `failOver` exchanges their roles. */
async function startPair() {
  const [old, next] = [await startPeer('--repl-diskless-sync-delay', '0'), await startPeer()];
  const endpoint = await startEndpoint(old.port);
  const follow = (one: number, other: number) => command(one, 'REPLICAOF', '127.0.0.1', `${other}`);
  await follow(next.port, old.port);
  const info = () => command(next.port, 'INFO', 'replication');
  await eventually('the replica is connected', async () =>
    /link_status:up/.test(`${await info()}`),
  );
  return {
    url: `redis://127.0.0.1:${endpoint.port}`,
    oldPort: old.port,
    port: next.port,
    async failOver() {
      const position = /master_repl_offset:(\d+)/;
      const written = position.exec(`${await command(old.port, 'INFO', 'replication')}`)?.[1];
      await eventually('the replica is up to date', async () => {
        return Number(position.exec(`${await info()}`)?.[1]) >= Number(written);
      });
      await command(next.port, 'REPLICAOF', 'NO', 'ONE');
      endpoint.failOver(next.port);
      await follow(old.port, next.port);
    },
    async [Symbol.asyncDispose]() {
      await endpoint[Symbol.asyncDispose]();
      await Promise.all([old.stop(), next.stop()]);
    },
  };
}

const { 'memcache-client': _, ...toRedis } = clients;
const all: Record<string, Connect> = {
  ...Object.fromEntries(
    Object.entries(toRedis).map(([name, open]) => {
      const connect = (url: string) => connected<OpeningClient>(open(url));
      return [name, connect as Connect];
    }),
  ),
  async 'a pool of node-redis 6'(url) {
    const client = createClientPool({ url }, { minimum: 3 }).on('error', () => {});
    await client.connect();
    return {
      client,
      createStore: (options) => new RedisStore(client, options),
      close: () => client.close(),
      [Symbol.asyncDispose]: async () => client.destroy(),
    };
  },
};
/** Clients whose subscriptions use another address than their requests, or which have no subscriptions. */
const subscribeElsewhere = ['glide', 'a pool of node-redis 6'];

describe('the old master becomes a replica', { concurrency: 4 }, () => {
  for (const [name, connect] of Object.entries(all)) {
    test(`${name}: all stores of the client move to the new master, with their leases and waiting callers`, async () => {
      await using pair = await startPair();
      await using client = await connect(pair.url);
      const [store, other] = [1, 2].map(() => client.createStore({ timeout: 30_000 }));
      assert.ok(store && other);
      const subscribers = async (port: number, count: number) => {
        if (subscribeElsewhere.includes(name)) return;
        const ask = () => command(port, 'PUBSUB', 'NUMSUB', 'dlock:held');
        await eventually(`${count} subscribe`, async () => `${await ask()}`.endsWith(`,${count}`));
      };
      const lease = await acquire(store, 'held', { ttl: 120_000 });
      const waiting = acquire(other, 'held');
      await subscribers(pair.oldPort, 1);
      await pair.failOver();
      const taken = await Promise.all(['a', 'b'].map((lock) => tryAcquire(store, lock)));
      for (const each of taken) assert.equal(await each?.release(), true);
      await subscribers(pair.port, 1);
      await subscribers(pair.oldPort, 0);
      await lease.extend();
      assert.equal(await lease.release(), true);
      assert.equal(await (await waiting).release(), true);
    });

    if (name === 'glide') continue;
    test(`${name}: no command of the application fails, and closing the client leaves no connection`, async () => {
      await using pair = await startPair();
      await using opened = await connect(pair.url);
      const client = opened.client as Redis;
      // A duplicate of the client would begin in database 0.
      if (name.startsWith('node-redis')) await client.select(3);
      const store = opened.createStore({ timeout: 30_000 });
      await store.acquire('held', thief, 120_000);
      await pair.failOver();
      const reads: Promise<unknown>[] = [];
      const reading = setInterval(() => reads.push(client.get('dlock:held').catch(String)));
      assert.equal(await tryAcquire(store, 'held').finally(() => clearInterval(reading)), null);
      assert.deepEqual(new Set(await Promise.all(reads)), new Set([thief]));
      await opened.close();
      const connections = () => command(pair.port, 'CLIENT', 'LIST', 'TYPE', 'normal');
      await eventually('all are closed', async () => !/cmd=eval/.test(`${await connections()}`));
    });
  }

  test('node-redis: a lease is renewed at once when the store moves to a master that lacks it', async () => {
    await using pair = await startPair();
    await using opened = await connected(clients['node-redis 6'](pair.url));
    const store = opened.createStore({ timeout: 30_000, owner: false });
    const lease = await acquire(store, 'held', { ttl: '1d' });
    await pair.failOver();
    await command(pair.port, 'DEL', 'dlock:held');
    assert.ok(await isFree(store, 'import'));
    await eventually('the lease is lost', () => !lease.held, 60_000);
  });

  test('node-redis: the client still reports errors after its stores have left their duplicate', async () => {
    await using pair = await startPair();
    const client = await createClient({ url: pair.url }).connect();
    using _client = { [Symbol.dispose]: () => client.destroy() };
    // Listeners that are added through a wrapper do not count as the client's own.
    const wrapper = client.withCommandOptions({ timeout: 30_000 }).on('error', () => {});
    assert.ok(await (await acquire(new RedisStore(wrapper), 'import')).release());
    await pair.failOver();
    assert.ok(await isFree(new RedisStore(client), 'import'));
    const connections = async () =>
      `${await command(pair.port, 'CLIENT', 'LIST', 'TYPE', 'normal')}`;
    await command(pair.oldPort, 'CLIENT', 'KILL', 'TYPE', 'normal');
    await eventually('the duplicate is closed', async () => !/cmd=eval/.test(await connections()));
    let errors = 0;
    client.on('error', () => errors++);
    await command(pair.port, 'CLIENT', 'KILL', 'TYPE', 'normal');
    await eventually('the application hears of the break', () => errors > 0);
  });

  test('node-redis: the wrappers of a client share one duplicate', async () => {
    await using pair = await startPair();
    const client = await createClient({ url: pair.url })
      .on('error', () => {})
      .connect();
    using _client = { [Symbol.dispose]: () => client.destroy() };
    await pair.failOver();
    for (let request = 0; request < 5; request++) {
      const ended = new AbortController();
      assert.ok(await isFree(new RedisStore(client.withAbortSignal(ended.signal)), 'import'));
      ended.abort();
    }
    const connections = `${await command(pair.port, 'CLIENT', 'LIST', 'TYPE', 'normal')}`;
    assert.equal(connections.match(/cmd=eval/g)?.length, 1);
  });

  for (const parts of ['members', 'members and results']) {
    test(`node-redis: a Proxy that also wraps ${parts} moves to the new master`, async () => {
      await using pair = await startPair();
      await using opened = await connected(clients['node-redis 6'](pair.url));
      const wrap = (object: unknown): unknown => {
        if (!object || typeof object !== 'object' || object instanceof Promise) return object;
        const get = (target: object, key: PropertyKey) => {
          const value = Reflect.get(target, key);
          if (typeof value !== 'function') return wrap(value);
          const method = value.bind(target);
          return parts === 'members' ? method : (...args: unknown[]) => wrap(method(...args));
        };
        return new Proxy(object, { get });
      };
      const store = new RedisStore(wrap(opened.client) as never);
      await pair.failOver();
      assert.ok(await isFree(store, 'import'));
    });
  }

  for (const hidesClient of [false, true]) {
    test(`node-redis: the clients behind one Proxy do not share a duplicate${hidesClient ? ', also if it wraps results' : ''}`, async () => {
      await using pair = await startPair();
      await using otherServer = await startPeer();
      await using first = await connected(clients['node-redis 6'](pair.url));
      await using second = await connected(clients['node-redis 6'](otherServer.url));
      let tenant = first.client;
      const wrap = (value: unknown) =>
        hidesClient && value instanceof EventEmitter ? new Proxy(value, { get: member }) : value;
      const member = (target: object, key: PropertyKey): unknown => {
        const value = Reflect.get(target, key);
        if (typeof value !== 'function') return wrap(value);
        return (...args: unknown[]) => wrap(value.apply(target, args));
      };
      const proxy = new Proxy({} as never, { get: (_, key) => member(tenant, key) });
      await second.createStore().acquire('import', thief, 120_000);
      await pair.failOver();
      assert.ok(await isFree(new RedisStore(proxy), 'import'));
      tenant = second.client;
      assert.equal(await tryAcquire(new RedisStore(proxy), 'import'), null);
    });
  }

  test('node-redis: if the server does not name the database, the client itself reconnects', async () => {
    await using pair = await startPair();
    await command(pair.oldPort, 'ACL', 'SETUSER', 'default', '-client');
    await using opened = await connected(clients['node-redis 6'](pair.url));
    await pair.failOver();
    assert.ok(await isFree(opened.createStore(), 'import'));
    assert.equal(await opened.client.set('key', 'value'), 'OK');
  });

  test('a client that cannot reconnect keeps its connection, and the error says why', async () => {
    await using pair = await startPair();
    await command(pair.oldPort, 'ACL', 'SETUSER', 'default', '-client');
    const { url } = pair;
    const silent = await createClient({ url }).connect();
    const strategy = { socket: { reconnectStrategy: false as const } };
    const final = await createClient({ url, ...strategy })
      .on('error', () => {})
      .connect();
    const ioredis = new Redis(url, { retryStrategy: null as never });
    // Closed before the servers stop: a client without a listener for errors would crash this process.
    await using _ = {
      async [Symbol.asyncDispose]() {
        for (const client of [silent, final]) client.destroy();
        ioredis.disconnect();
      },
    };
    await ioredis.get('key');
    await pair.failOver();
    for (const store of [new RedisStore(silent), new RedisStore(final)]) {
      await assert.rejects(tryAcquire(store, 'import'), /needs a reconnectStrategy and a listener/);
    }
    await assert.rejects(tryAcquire(new IoredisStore(ioredis), 'import'), /needs a retryStrategy/);
    for (const client of [silent, final, ioredis]) assert.equal(await client.get('key'), null);
  });

  test('a client that is set to use a replica does not reconnect for each request', async () => {
    const [master, replica] = [await startPeer(), await startPeer()];
    after(() => Promise.all([master.stop(), replica.stop()]));
    await command(replica.port, 'REPLICAOF', '127.0.0.1', `${master.port}`);
    const client = new Redis(replica.url);
    after(() => client.disconnect());
    let connections = 0;
    client.on('ready', () => {
      connections += 1;
    });
    const store = new IoredisStore(client);
    const start = performance.now();
    for (let request = 0; request < 20; request++) {
      await assert.rejects(tryAcquire(store, 'import'), /READONLY/);
    }
    const allowed = 2 + (performance.now() - start) / 1_000;
    assert.ok(connections <= allowed, `${connections} connections, at most ${allowed}`);
  });
});
