/**
 * Keys with and without a prefix. Locks of callers, fences, and the internal locks of Dlock (whose names begin with two
 * NULs) never share a key, whatever the names.
 */
import assert from 'node:assert/strict';
import { after, describe, test } from 'node:test';
import { type LockStore, tryAcquire } from 'dlock-js';
import { IoredisStore } from 'dlock-js/ioredis';
import { MemcacheStore } from 'dlock-js/memcache';
import { RedisStore } from 'dlock-js/redis';
import { Redis } from 'ioredis';
import { MemcacheClient } from 'memcache-client';
import { createClient } from 'redis';
import { allKeys } from '../../../support/memcached-talk.js';
import { randomNames } from '../../../support/random-names.js';
import { startMemcached, startRedis } from '../../../support/servers.js';

const redis = await startRedis();
const memcached = await startMemcached();

const nodeRedis = await createClient({ url: redis.url }).connect();
const ioredis = new Redis(redis.url);
const memcache = new MemcacheClient({ server: memcached.address });
after(async () => {
  nodeRedis.destroy();
  ioredis.disconnect();
  memcache.shutdown();
  await Promise.all([redis.stop(), memcached.stop()]);
});

type Create = (options: { prefix?: string }) => LockStore;
const onRedis: Record<string, Create> = {
  RedisStore: (options) => new RedisStore(nodeRedis, { ...options, timeout: 60_000 }),
  IoredisStore: (options) => new IoredisStore(ioredis, { ...options, timeout: 60_000 }),
};
const onMemcached: Create = (options) =>
  new MemcacheStore(memcache, { ...options, timeout: 60_000 });

/** Names of callers that are similar to each other, and to the internal names of Dlock. */
const callers = [
  ...[
    'import',
    'import@2026',
    '[',
    '["import","2026"]',
    ' \0import',
    'a\0',
    'a\0\0',
    'dlock:import',
  ],
  ...randomNames(200).filter((name) => !name.startsWith('\0')),
];
/** Internal names of Dlock, such as those of periods. */
const own = callers.map((name) => `\0\0${JSON.stringify([name, 'import'])}`);

for (const [name, create] of Object.entries(onRedis)) {
  describe(`${name} without a prefix`, () => {
    test('the key of a lock is its name', async () => {
      await nodeRedis.flushDb();
      await using lease = await tryAcquire(create({ prefix: '' }), 'import');
      assert.equal(await nodeRedis.get('import'), lease?.token);
      assert.equal(await nodeRedis.get('\0import'), `${lease?.fence}`);
      assert.equal(await nodeRedis.dbSize(), 2);
    });

    test('no two locks or fences share a key', async () => {
      await nodeRedis.flushDb();
      const store = create({ prefix: '' });
      const names = [...new Set([...callers, ...own])];
      const take = (lock: string) => store.acquire(lock, `token of ${lock}`, 600_000);
      const attempts = await Promise.all(names.map(take));
      for (const [index, { granted }] of attempts.entries()) {
        assert.ok(granted, JSON.stringify(names[index]));
      }
      // There is one key for each lock and one for each fence, so none is both.
      assert.equal(await nodeRedis.dbSize(), 2 * names.length);
      for (const lock of names) {
        assert.equal(await nodeRedis.get(lock), `token of ${lock}`);
        assert.match((await nodeRedis.get(`\0${lock}`)) ?? '', /^\d{16}$/);
      }
      assert.ok(
        (await Promise.all(names.map((lock) => store.release(lock, `token of ${lock}`)))).every(
          Boolean,
        ),
      );
      assert.equal(await nodeRedis.dbSize(), names.length, 'only the fences are left');
    });
  });
}

describe('MemcacheStore without a prefix', () => {
  test('the key of a lock is its name, or a hash of it', async () => {
    const store = onMemcached({ prefix: '' });
    const names = [...new Set([...callers, ...own, '\0import', '\0\0import'])];
    const attempts = await Promise.all(names.map((lock) => store.acquire(lock, 'token', 600_000)));
    assert.ok(attempts.every(({ granted }) => granted));
    const keys = await allKeys(memcached.address);
    assert.equal(new Set(keys).size, names.length);
    assert.ok(keys.includes('import'));
    await Promise.all(names.map((lock) => store.release(lock, 'token')));
  });
});
