/** The constructor of each store checks its options. An error shows the value that it received. */
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { GlideClient } from '@valkey/valkey-glide';
import { Redis } from 'ioredis';
import { MemcacheClient } from 'memcache-client';
import { createClient } from 'redis';
import type { LockStore } from '../../../../src/store.js';
import { FileStore } from '../../../../src/stores/file/index.js';
import { MemcacheStore } from '../../../../src/stores/memcache/index.js';
import { MemoryStore } from '../../../../src/stores/memory/index.js';
import { QuorumStore } from '../../../../src/stores/quorum/index.js';
import { GlideStore } from '../../../../src/stores/redis/clients/glide.js';
import { IoredisStore } from '../../../../src/stores/redis/clients/ioredis.js';
import { RedisStore } from '../../../../src/stores/redis/index.js';

type Create = (options?: object) => LockStore;

const addresses = [{ host: '127.0.0.1', port: 1 }];
const glide = await GlideClient.createClient({ addresses, lazyConnect: true });
after(() => glide.close());

/** No client is ever connected. */
const keyed: Record<string, Create> = {
  RedisStore: (options) => new RedisStore(createClient({ socket: { port: 1 } }), options),
  IoredisStore: (options) => new IoredisStore(new Redis({ port: 1, lazyConnect: true }), options),
  GlideStore: (options) => new GlideStore(glide, options),
  MemcacheStore: (options) =>
    new MemcacheStore(new MemcacheClient({ server: '127.0.0.1:1' }), options),
};
const unkeyed: Record<string, Create> = {
  MemoryStore: (options) => new MemoryStore(options),
  FileStore: (options) => new FileStore('locks', options),
  QuorumStore: (options) => new QuorumStore([new MemoryStore()], options),
};

for (const [name, create] of Object.entries({ ...keyed, ...unkeyed })) {
  test(`${name}: the defaults apply, also for options that are undefined`, () => {
    const maybe = { ttl: undefined, timeout: undefined };
    for (const store of [create(), create(undefined), create({}), create(maybe)]) {
      assert.deepEqual([store.ttl, store.timeout], [30_000, 5_000]);
    }
    const { ttl, timeout } = create({ ttl: 1_000, timeout: 50 });
    assert.deepEqual([ttl, timeout], [1_000, 50]);
  });

  test(`${name}: impossible times are rejected`, () => {
    for (const option of ['ttl', 'timeout']) {
      for (const ms of ['soon', '5000', null, true, [5_000], {}, 5_000n]) {
        const refused = { name: 'TypeError', message: new RegExp(`^${option} of ${name} must be`) };
        assert.throws(() => create({ [option]: ms }), refused, String(ms));
      }
      for (const ms of [0, -1, 1.5, NaN, Infinity, 2 ** 53]) {
        assert.throws(() => create({ [option]: ms }), {
          name: 'RangeError',
          message: new RegExp(`^${option} of ${name} must be .*, not ${ms}$`),
        });
      }
    }
    assert.equal(create({ ttl: '5s' }).ttl, 5_000);
  });

  test(`${name}: a timeout that is too long for a timer is rejected`, () => {
    create({ timeout: 2 ** 31 - 1 });
    assert.throws(() => create({ timeout: 2 ** 31 }), {
      name: 'RangeError',
      message: `timeout of ${name} must be a whole number of milliseconds from 1 to 2147483647, not 2147483648`,
    });
  });

  test(`${name}: unknown options, and options that are not an object, are rejected`, () => {
    const listener = name === 'GlideStore' ? ', listener' : '';
    const eviction = /redis|glide|memcache/i.test(name) ? ', allowEviction' : '';
    const takes =
      name in keyed ? `prefix, ttl, timeout, owner${eviction}${listener}` : 'ttl, timeout, owner';
    assert.throws(() => create({ tll: 5_000 }), {
      name: 'TypeError',
      message: `Unknown option "tll" of ${name}: it takes ${takes}`,
    });
    for (const options of [null, 'dlock:', 5_000, () => {}]) {
      assert.throws(() => create(options as never), TypeError);
    }
  });
}

for (const [name, create] of Object.entries(keyed)) {
  test(`${name}: a prefix is a string that does not begin with NUL, and may be empty`, () => {
    create({ prefix: '' });
    create({ prefix: undefined });
    for (const prefix of [5, null, {}, ['dlock:']]) {
      assert.throws(() => create({ prefix }), { name: 'TypeError', message: /^prefix of / });
    }
    for (const prefix of ['\0', '\0dlock:', '\ud800', 'dlock:\udfff']) {
      assert.throws(() => create({ prefix }), {
        name: 'RangeError',
        message: new RegExp(`^prefix of ${name} must be .*, not "`),
      });
    }
  });
}

test('only Memcached limits the length and the characters of a prefix', () => {
  for (const prefix of ['with space', 'é', 'n\n', 'p'.repeat(187)]) {
    keyed.RedisStore?.({ prefix });
    keyed.IoredisStore?.({ prefix });
    assert.throws(() => keyed.MemcacheStore?.({ prefix }), RangeError);
  }
  keyed.MemcacheStore?.({ prefix: 'p'.repeat(186) });
});

for (const [name, create] of Object.entries(unkeyed)) {
  test(`${name}: has no prefix`, () => {
    assert.throws(() => create({ prefix: 'dlock:' }), /Unknown option "prefix"/);
  });
}

test('a ttl that the store cannot represent is rejected', () => {
  const members = [
    new MemoryStore(),
    new MemcacheStore(new MemcacheClient({ server: '127.0.0.1:1' })),
  ];
  const limited = [
    keyed.MemcacheStore,
    unkeyed.FileStore,
    (options: object) => new QuorumStore(members, options),
  ];
  for (const create of limited) {
    const maxTtl = create?.({})?.maxTtl;
    assert.ok(maxTtl);
    create?.({ ttl: maxTtl });
    assert.throws(() => create?.({ ttl: maxTtl + 1 }), {
      name: 'RangeError',
      message: new RegExp(`^ttl of \\w+ must be .* to ${maxTtl}, not ${maxTtl + 1}$`),
    });
  }
});
