/** Networks and servers that fail while a lease is held: its loss is reported in time, or it is not lost. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { LeaseLostError, StoreError, tryAcquire } from 'dlock-js';
import { MemcacheStore } from 'dlock-js/memcache';
import { RedisStore } from 'dlock-js/redis';
import { MemcacheClient } from 'memcache-client';
import { createClient } from 'redis';
import { assertTaken, eventually, takeWhenFree, thief } from '../../../src/testing/fixture.js';
import { itemOf, say } from '../../support/memcached-talk.js';
import type { FaultyProxy } from '../../support/proxy/faulty.js';
import { startMemcached, startRedis } from '../../support/servers.js';
import { type ProxiedClient, proxiedClients, setTheScene } from './proxied-clients.js';

for (const kind of proxiedClients) {
  describe(`${kind.name}: network failures`, { concurrency: true }, () => testNetwork(kind));
}

function testNetwork(kind: ProxiedClient): void {
  const { open } = kind;
  const scene = setTheScene(kind);

  const failures: Record<string, (proxy: FaultyProxy) => void> = {
    'nothing reaches the server': (proxy) => proxy.freeze('commands'),
    'nothing comes back': (proxy) => proxy.freeze('replies'),
    'connections are refused': (proxy) => proxy.refuse(),
  };
  for (const [what, fail] of Object.entries(failures)) {
    test(`${what}: the loss is reported before another client can take the lock, which then keeps it`, async () => {
      await using proxy = await scene.startProxy();
      await using mine = await open(proxy.ports, { ttl: 4_000 });
      const lease = await tryAcquire(mine.store, what);
      assert.ok(lease);
      const { signal } = lease;
      fail(proxy);
      const next = await takeWhenFree(scene.direct, what, thief, ({ granted }) => {
        if (granted) assert.ok(!lease.held && signal.aborted, 'two leases are held at once');
      });
      assert.ok(signal.reason instanceof LeaseLostError);
      proxy.thaw();
      proxy.accept();
      assert.equal(await lease.release(), false);
      await assertTaken(scene.direct, what);
      assert.equal(await scene.direct.release(what, next), true);
    });
  }

  test('a failure that ends before the deadline does not end the lease', async () => {
    await using proxy = await scene.startProxy();
    await using mine = await open(proxy.ports, { ttl: 9_000 });
    const lease = await tryAcquire(mine.store, 'short outage');
    assert.ok(lease);
    proxy.freeze();
    await eventually('a renewal is late', () => lease.remaining < 5_500);
    proxy.cut();
    proxy.thaw();
    await eventually('the lease is renewed', () => lease.remaining > 5_500);
    await assertTaken(scene.direct, 'short outage');
    assert.equal(await lease.release(), true);
  });

  test('with slow answers, leases are still taken, renewed and released', async () => {
    await using proxy = await scene.startProxy();
    await using mine = await open(proxy.ports, { ttl: 6_000 });
    proxy.delay('replies', 100);
    const lease = await tryAcquire(mine.store, 'slow');
    assert.ok(lease);
    await eventually('a renewal is sent', () => proxy.count(kind.protocol.extend) > 0);
    await lease.extend();
    assert.equal(await lease.release(), true);
  });
}

describe('servers without free memory', { concurrency: true }, () => {
  test('redis with eviction: the next renewal reports the loss', async () => {
    await using server = await startRedis();
    const client = await createClient({ url: server.url }).connect();
    const lease = await tryAcquire(new RedisStore(client), 'import', { ttl: 9_000 });
    assert.ok(lease);
    const { signal } = lease;
    await client.configSet('maxmemory-policy', 'allkeys-random');
    await client.configSet('maxmemory', '1');
    // Redis makes room only when something is written. It then evicts every key.
    await assert.rejects(client.set('more', 'data'), /OOM/);
    assert.equal(await client.exists('dlock:import'), 0);
    await client.configSet('maxmemory', '0');
    await eventually('the loss is reported', () => signal.aborted);
    assert.match(signal.reason.message, /not ours/);
    assert.equal(await lease.release(), false);
    client.destroy();
  });

  test('redis without eviction: new locks are an error, while a held lease can be extended and released', async () => {
    await using server = await startRedis();
    const client = await createClient({ url: server.url }).connect();
    const store = new RedisStore(client);
    const lease = await tryAcquire(store, 'import', { ttl: 60_000 });
    assert.ok(lease);
    await client.configSet('maxmemory', '1');
    await assert.rejects(tryAcquire(store, 'another'), (error: Error) => {
      assert.ok(error instanceof StoreError);
      assert.match(error.message, /OOM/);
      return true;
    });
    await lease.extend();
    assert.equal(await lease.release(), true);
    assert.equal(await client.exists('dlock:import'), 0);
    client.destroy();
  });

  test('memcached with eviction: the next renewal reports the loss', async () => {
    const options = 'no_lru_crawler,no_lru_maintainer';
    await using server = await startMemcached(['-m', '2', '-o', options]);
    const client = new MemcacheClient({ server: server.address });
    const lease = await tryAcquire(new MemcacheStore(client), 'import', { ttl: 60_000 });
    assert.ok(lease);
    const { signal } = lease;
    await eventually('the item is evicted', async () => {
      const fill = Array.from({ length: 500 }, () => `set ${Math.random()} 0 0 32\r\n${thief}\r\n`);
      await say(server.address, fill.join(''), /^(STORED\r\n){500}$/);
      return (await itemOf(server.address, 'dlock:import')) === undefined;
    });
    await assert.rejects(lease.extend(), LeaseLostError);
    assert.equal(signal.aborted, true);
    assert.equal(await lease.release(), false);
    client.shutdown();
  });
});
