/** Calling the methods of a store directly, without a token, fails with a hint at the right function. */
import assert from 'node:assert/strict';
import { mkdtemp, readdir, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { Redis } from 'ioredis';
import { MemcacheClient } from 'memcache-client';
import { createClient } from 'redis';
import type { LockStore } from '../../../../src/store.js';
import { FileStore } from '../../../../src/stores/file/index.js';
import { MemcacheStore } from '../../../../src/stores/memcache/index.js';
import { MemoryStore } from '../../../../src/stores/memory/index.js';
import { QuorumStore } from '../../../../src/stores/quorum/index.js';
import { IoredisStore } from '../../../../src/stores/redis/clients/ioredis.js';
import { RedisStore } from '../../../../src/stores/redis/index.js';

const directory = await mkdtemp(join(tmpdir(), 'dlock-requests-'));
after(() => rm(directory, { recursive: true }));
const memory = new MemoryStore();

/** No client is connected: these calls must fail before any request. */
const stores: LockStore[] = [
  memory,
  new FileStore(directory),
  new RedisStore(createClient()),
  new IoredisStore(new Redis({ lazyConnect: true })),
  new MemcacheStore(new MemcacheClient({ server: '127.0.0.1:1' })),
  new QuorumStore([memory]),
];

/** What a user writes who takes the methods of the store for those of the library. */
const mistakes: Record<string, unknown[][]> = {
  acquire: [
    ['import'],
    ['import', { ttl: 5_000 }],
    ['import', 5_000],
    ['import', 'mine'],
    ['import', 'mine', '5s'],
    ['import', 'mine', NaN],
    ['import', '', 5_000],
    [],
  ],
  extend: [['import'], ['import', 5_000], ['import', 'mine'], ['import', 'mine', {}]],
  release: [['import'], ['import', {}], ['import', '']],
};
const instead: Record<string, RegExp> = {
  acquire: /call tryAcquire\(store, name\) instead$/,
  extend: /call extend\(\) of the lease instead$/,
  release: /call release\(\) of the lease instead$/,
};

for (const store of stores) {
  for (const [operation, calls] of Object.entries(mistakes)) {
    test(`${store.constructor.name}: ${operation} without a token or a ttl is rejected`, async () => {
      for (const call of calls) {
        const method = store[operation as 'acquire'] as (...args: unknown[]) => Promise<unknown>;
        const refused = { name: 'TypeError', message: instead[operation] };
        await assert.rejects(method.apply(store, call), refused, JSON.stringify(call));
      }
    });
  }
}

test('these calls have taken no lock and created no file', async () => {
  assert.deepEqual(await readdir(directory), []);
  assert.equal((await memory.acquire('import', 'a', 60_000)).granted, true);
});
