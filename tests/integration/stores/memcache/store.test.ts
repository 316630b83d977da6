/** MemcacheStore on real servers: whole seconds, cas numbers, and failing servers. */
import assert from 'node:assert/strict';
import { after, describe, test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { StoreError, tryAcquire } from 'dlock-js';
import { MemcacheStore } from 'dlock-js/memcache';
import { MemcacheClient } from 'memcache-client';
import { eventually, takeWhenFree, thief } from '../../../../src/testing/fixture.js';
import { testStore } from '../../../../src/testing/index.js';
import { countTogether } from '../../../support/many-processes.js';
import { allKeys, itemOf, say } from '../../../support/memcached-talk.js';
import { passOn, startProxy } from '../../../support/proxy/proxy.js';
import { randomNames } from '../../../support/random-names.js';
import { sharedMemcached, startMemcached } from '../../../support/servers.js';

/** A client that is closed at the end of its block. */
function connect(server: string, options: { cmdTimeout?: number } = {}) {
  const client = new MemcacheClient({ server, ...options });
  return Object.assign(client, { [Symbol.dispose]: () => client.shutdown() });
}

const address = await sharedMemcached();
const client = connect(address);
after(() => client.shutdown());
const store = new MemcacheStore(client);

testStore({
  name: 'MemcacheStore',
  step: 1_000,
  fence: false,
  watch: false,
  queue: true,
  create() {
    const second = connect(address);
    const more = Array.from({ length: 18 }, () => connect(address));
    const others = more.map((each) => new MemcacheStore(each));
    const close = () => {
      for (const each of [second, ...more]) each.shutdown();
    };
    return { store, other: new MemcacheStore(second), others, close };
  },
});

describe('memcached: whole seconds', { concurrency: true }, () => {
  test('a ttl is never shortened, at whatever part of a second it begins', async () => {
    const lives = [500, 999, 1_000, 1_001, 2_000].map(async (ttl, index) => {
      await delay(index * 200);
      const name = `life ${ttl} ${process.pid}`;
      const start = performance.now();
      assert.equal((await store.acquire(name, 'ours', ttl)).granted, true);
      await takeWhenFree(store, name, thief);
      assert.ok(performance.now() - start >= ttl);
    });
    await Promise.all(lives);
  });

  test('a lock gets two more seconds: the clock of the server may tick at once, and skip a second', async () => {
    const name = `margin.${process.pid}`;
    const commands: Buffer[] = [];
    await using proxy = await startProxy(Number(address.split(':')[1]), (link) => {
      passOn(link);
      link.client.on('data', (bytes: Buffer) => commands.push(bytes));
    });
    using client = connect(`127.0.0.1:${proxy.port}`);
    await new MemcacheStore(client).acquire(name, thief, 60_000);
    await new MemcacheStore(client).extend(name, thief, 90_001);
    assert.match(commands.join(''), /\nadd \S+ 15872 62 .*\ncas \S+ 23808 93 /s);
  });

  test('the longest ttl is 30 days, less the time for rounding, and the server accepts it', async () => {
    assert.equal(store.maxTtl, (30 * 24 * 3_600 - 2) * 1_000);
    const name = `longest ${process.pid}`;
    await using lease = await tryAcquire(store, name, { ttl: store.maxTtl });
    assert.equal(await tryAcquire(store, name), null);
    await lease?.extend();
    await assert.rejects(tryAcquire(store, name, { ttl: store.maxTtl + 1 }), RangeError);
  });
});

describe('memcached: items and keys', () => {
  test('the item has prefix + name as its key, and exactly the token as its value', async () => {
    await using lease = await tryAcquire(store, 'plain');
    assert.equal(await itemOf(address, 'dlock:plain'), lease?.token);
  });

  test('a lock of another library with the same pattern is respected', async () => {
    await say(address, 'add dlock:foreign 0 100 1\r\n1\r\n', /\r\n$/);
    assert.equal(await tryAcquire(store, 'foreign'), null);
    assert.equal(await store.release('foreign', 'f'), false);
    assert.equal(await itemOf(address, 'dlock:foreign'), '1');
    await say(address, 'delete dlock:foreign\r\n', /\r\n$/);
  });

  test('stores with different prefixes share no locks, and an empty prefix is allowed', async () => {
    const [ours, theirs] = [
      new MemcacheStore(client, { prefix: 'ours:' }),
      new MemcacheStore(client, { prefix: '' }),
    ];
    for (const name of ['import', 'constructor', '__proto__', 'é']) {
      await using one = await tryAcquire(ours, name);
      await using two = await tryAcquire(theirs, name);
      assert.ok(one && two, name);
      assert.equal(await tryAcquire(theirs, name), null);
    }
  });

  test('keys of up to 250 bytes are plain text, longer ones are hashed', async () => {
    const edge = 'n'.repeat(250 - 'dlock:'.length);
    await using plain = await tryAcquire(store, edge);
    await using hashed = await tryAcquire(store, `${edge}n`);
    assert.equal(await itemOf(address, `dlock:${edge}`), plain?.token);
    assert.ok(hashed);
  });

  test('2000 random names have different keys, all with the prefix', async () => {
    await using server = await startMemcached();
    using client = connect(server.address, { cmdTimeout: 60_000 });
    const store = new MemcacheStore(client, { timeout: 60_000 });
    const names = randomNames(2_000);
    // A renewal would add a key for the owner.
    const options = { ttl: '5m', renew: false };
    const leases = await Promise.all(names.map((name) => tryAcquire(store, name, options)));
    assert.ok(leases.every((lease) => lease !== null));
    const keys = await allKeys(server.address);
    assert.equal(keys.length, 2_000);
    assert.ok(keys.every((key) => key.startsWith('dlock:')));
    const stats = await say(server.address, 'stats items\r\n', /END\r\n$/);
    const items = [...stats.matchAll(/:number (\d+)/g)].reduce(
      (sum, [, count]) => sum + Number(count),
      0,
    );
    assert.equal(items, 2_000);
    assert.ok((await Promise.all(leases.map((lease) => lease?.release()))).every(Boolean));
  });
});

describe('memcached: failures', { concurrency: true }, () => {
  test('after a restart that reuses a cas number, an old release does not free the lock of the next holder', async () => {
    await using server = await startMemcached();
    using mine = connect(server.address);
    await using lease = await tryAcquire(new MemcacheStore(mine), 'import', { ttl: 60_000 });
    assert.ok(lease);
    const casOf = async () =>
      /VALUE \S+ \d+ \d+ (\d+)/.exec(
        await say(server.address, 'gets dlock:import\r\n', /END/),
      )?.[1];
    const casBefore = await casOf();
    await server.kill();
    await server.restart();

    using theirs = connect(server.address);
    await using next = await tryAcquire(new MemcacheStore(theirs), 'import');
    assert.ok(next);
    assert.equal(await casOf(), casBefore, 'the number is the same again');
    await eventually('our client has connected again', async () => {
      await lease.extend().catch(() => {});
      return lease.signal.aborted;
    });
    assert.equal(await lease.release(), false);
    assert.equal(await itemOf(server.address, 'dlock:import'), next.token);
    await next.release();
  });

  test('a server with -C, which has no cas numbers, is rejected', async () => {
    await using server = await startMemcached(['-C']);
    using client = connect(server.address);
    const store = new MemcacheStore(client);
    await store.acquire('import', thief, 60_000);
    await assert.rejects(store.extend('import', thief, 60_000), /-C/);
    await assert.rejects(store.release('import', thief), /-C/);
  });

  test('on a full server with -M, requests fail, and the lock stays held', async () => {
    await using server = await startMemcached([
      '-M',
      '-m',
      '2',
      '-o',
      'no_lru_crawler,no_lru_maintainer',
    ]);
    using client = connect(server.address);
    const store = new MemcacheStore(client);
    const lease = await tryAcquire(store, 'import', { ttl: '5m', renew: false });
    assert.ok(lease);
    const token = 'a'.repeat(32);
    let full = false;
    for (let index = 0; !full; index += 500) {
      const lines = Array.from(
        { length: 500 },
        (_, offset) =>
          `set dlock:${String(index + offset).padStart(6, '0')} 0 0 32\r\n${token}\r\n`,
      );
      const replies = await say(
        server.address,
        lines.join(''),
        /^((STORED|SERVER_ERROR.*)\r\n){500}$/,
      );
      full = replies.includes('SERVER_ERROR');
    }
    await assert.rejects(tryAcquire(store, '000000x'), StoreError);
    await assert.rejects(lease.extend(), StoreError);
    await assert.rejects(lease.release(), StoreError);
    assert.equal(await itemOf(server.address, 'dlock:import'), lease.token);
  });

  test('tryAcquire on a server that is down is an error, never null', async () => {
    await using server = await startMemcached();
    await server.kill();
    using client = connect(server.address);
    await assert.rejects(tryAcquire(new MemcacheStore(client), 'import'), StoreError);
  });
});

test('memcached: 4 processes increment a counter 400 times, without a lost update', async () => {
  await countTogether(`memcache://${address}`, 4, 100);
});
