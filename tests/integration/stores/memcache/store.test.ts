/** MemcacheStore on real servers: whole seconds, cas numbers, and failing servers. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { after, describe, test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { StoreError, tryAcquire } from 'dlock-js';
import { MemcacheStore } from 'dlock-js/memcache';
import { MemcacheClient } from 'memcache-client';
import { eventually, takeWhenFree, thief } from '../../../../src/testing/fixture.js';
import { testStore } from '../../../../src/testing/index.js';
import { countTogether } from '../../../support/many-processes.js';
import { allKeys, itemOf, say } from '../../../support/memcached-talk.js';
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
  for (const ttl of [500, 999, 1_000, 1_001, 2_000]) {
    test(`a ttl of ${ttl} ms is never shortened, at whatever part of a second it begins`, async () => {
      const lives = Array.from({ length: 10 }, async (_, index) => {
        await delay(index * 100);
        const name = `life ${ttl} ${index} ${process.pid}`;
        const lease = await tryAcquire(store, name, { ttl, renew: false });
        assert.ok(lease);
        const start = performance.now();
        await takeWhenFree(store, name, thief, ({ granted }) => {
          if (granted) assert.equal(lease.held, false, 'the lock expired too early');
        });
        await store.release(name, thief);
        return performance.now() - start;
      });
      for (const life of await Promise.all(lives)) {
        assert.ok(life >= ttl && life <= ttl + 4_000, `${life} ms`);
      }
    });
  }

  test('the longest ttl is 30 days, less the time for rounding, and the server accepts it', async () => {
    assert.equal(store.maxTtl, (30 * 24 * 3_600 - 2) * 1_000);
    const name = `longest ${process.pid}`;
    await using lease = await tryAcquire(store, name, { ttl: store.maxTtl });
    await delay(1_100);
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
    const leases = await Promise.all(names.map((name) => tryAcquire(store, name)));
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

describe('memcached: the queue', { concurrency: true }, () => {
  const patience = 5_000;

  test('many processes that begin to wait at the same time need about four requests each', async () => {
    const name = `crowd ${process.pid}`;
    assert.equal((await store.acquire(name, thief, 60_000)).granted, true);
    let requests = 0;
    using counted = connect(address);
    const xsend = counted.xsend.bind(counted);
    counted.xsend = (...request) => {
      requests += 1;
      return xsend(...request);
    };
    const tokens = Array.from({ length: 300 }, (_, index) => `${index}`.padStart(32, '0'));
    const reversed = tokens.map((token) => [...token].reverse().join(''));
    const attempts = reversed.map((token) =>
      new MemcacheStore(counted).acquire(name, token, 60_000, patience),
    );
    for (const attempt of await Promise.all(attempts)) {
      assert.ok(!attempt.granted && attempt.placeFor, JSON.stringify(attempt));
    }
    assert.ok(requests <= 4.2 * tokens.length, `${requests} requests`);
    await store.release(name, thief);
  });

  test('a process without support for the queue finds the lock free now and then', async () => {
    const name = `older.${process.pid}`;
    const [one, two] = ['1'.repeat(32), '2'.repeat(32)];
    const left: boolean[] = [];
    assert.equal((await store.acquire(name, one, 60_000)).granted, true);
    for (let [holder, next] = [one, two]; left.length < 48; [holder, next] = [next, holder]) {
      assert.equal((await store.acquire(name, next, 60_000, patience)).granted, false);
      assert.equal(await store.release(name, holder), true);
      left.push((await itemOf(address, `dlock:${name}`)) === undefined);
      while (!(await store.acquire(name, next, 60_000, patience)).granted);
    }
    assert.equal(left.filter(Boolean).length, 2, `${left}`);
  });

  test('if the queue is evicted, the lock stays held, and the waiting processes form a new queue', async () => {
    const name = `evicted.${process.pid}`;
    assert.equal((await store.acquire(name, thief, 60_000)).granted, true);
    const [one, two] = ['1'.repeat(32), '2'.repeat(32)];
    for (const token of [one, two]) await store.acquire(name, token, 60_000, patience);
    const queue = Buffer.from(`dlock:¶${name}`).toString('latin1');
    assert.match(await say(address, `delete ${queue}\r\n`, /\r\n/), /^DELETED/);
    for (const [index, token] of [two, one].entries()) {
      const attempt = await store.acquire(name, token, 60_000, patience);
      assert.equal(attempt.granted ? NaN : attempt.ahead, index);
    }
    assert.equal(await store.release(name, thief), true);
    assert.equal((await store.acquire(name, one, 60_000, patience)).granted, false);
    assert.equal((await store.acquire(name, two, 60_000, patience)).granted, true);
    await store.release(name, two);
    await store.release(name, one);
  });
});

describe('memcached: failures', { concurrency: true }, () => {
  test('an eviction is reported by the next renewal', async () => {
    await using server = await startMemcached();
    using client = connect(server.address);
    await using lease = await tryAcquire(new MemcacheStore(client), 'import', { ttl: 3_000 });
    assert.ok(lease);
    const aborted = once(lease.signal, 'abort');
    await say(server.address, 'flush_all\r\n', /OK/);
    await eventually('the loss is reported', () => lease.signal.aborted);
    await aborted;
    assert.match(lease.signal.reason.message, /not ours/);
    assert.equal(await lease.release(), false);
  });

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

  test('a server with -C, which has no cas numbers, is rejected, and the lock expires', async () => {
    await using server = await startMemcached(['-C']);
    using client = connect(server.address);
    const lease = await tryAcquire(new MemcacheStore(client), 'import', { ttl: 3_000 });
    assert.ok(lease);
    await assert.rejects(lease.extend(), /-C/);
    await assert.rejects(lease.release(), (error: Error) => {
      assert.ok(error instanceof StoreError);
      assert.match(error.message, /-C/);
      return true;
    });
    await eventually('the lock expires', async () => {
      return (await itemOf(server.address, 'dlock:import')) === undefined;
    });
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
    const lease = await tryAcquire(store, 'import', { ttl: 60_000 });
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

  test('tryAcquire on a frozen server is an error within the timeout, and leaves no lock behind', async () => {
    await using server = await startMemcached();
    using client = connect(server.address, { cmdTimeout: 60_000 });
    const store = new MemcacheStore(client, { timeout: 400, ttl: 60_000 });
    await (await tryAcquire(store, 'import'))?.release();
    await server.freeze();
    const start = performance.now();
    await assert.rejects(tryAcquire(store, 'import'), StoreError);
    const waited = performance.now() - start;
    assert.ok(waited >= 390 && waited < 30_000, `${waited} ms`);
    await server.thaw();
    await eventually('the lock can be taken', async () => {
      const lease = await tryAcquire(store, 'import').catch(() => null);
      await lease?.release();
      return lease !== null;
    });
  });

  test('tryAcquire on a server that is down is an error within the timeout, never null', async () => {
    await using server = await startMemcached();
    await server.kill();
    using client = connect(server.address);
    const start = performance.now();
    await assert.rejects(tryAcquire(new MemcacheStore(client), 'import'), StoreError);
    assert.ok(performance.now() - start < 5_000);
  });
});

test('memcached: 4 processes increment a counter 400 times, without a lost update', async () => {
  await countTogether(`memcache://${address}`, 4, 100);
});
