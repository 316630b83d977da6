/** The installed package with every client, on all supported runtimes and real servers. */
import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { after, describe, test } from 'node:test';
import { readPrograms, relocated } from '../support/documents.js';
import { sharedMemcached, sharedRedis, startRedis } from '../support/servers.js';
import { Consumer, repository, runtimes, testedVersions } from './consumer.js';

const versions = await testedVersions();
const clients = ['croner', 'ioredis', 'memcache-client', 'redis'];
const consumer = await Consumer.create(
  Object.fromEntries(clients.map((name) => [name, versions[name] ?? '*'])),
);
after(() => consumer[Symbol.asyncDispose]());
const redis = await sharedRedis();
const memcached = await sharedMemcached();
const programs = await readPrograms('js', 'cjs');

describe('every store', { concurrency: 3 }, () => {
  for (const [name, find] of Object.entries(runtimes)) {
    test(`works on ${name}`, async () => {
      const args = [redis, memcached, join(consumer.folder, 'locks')];
      const options = { runtime: await find(), args };
      const printed = await consumer.runConsumer('stores.mjs', options);
      assert.equal(printed, 'redis ioredis memcache file memory');
    });
  }
});

test("RedisStore works with a function that calls Bun's own client", async () => {
  const options = { runtime: ['bun'] as const, args: [redis] };
  assert.equal(await consumer.runConsumer('bun-redis.mjs', options), 'true');
});

for (const [name, find] of Object.entries(runtimes)) {
  test(`await using works on ${name}, in TypeScript without compiling`, async () => {
    await consumer.runConsumer('await-using.ts', { runtime: await find() });
  });

  test(`await using works on ${name}, as the README shows it`, async () => {
    const typed = await readPrograms('ts');
    const shown = typed.find(({ title }) => title.startsWith('README.md'));
    assert.match(shown?.code ?? '', /await using/);
    await consumer.write('index.mts', shown?.code);
    assert.equal(await consumer.run('index.mts', { runtime: await find() }), 'imported');
  });
}

/** The output of the programs of each page if no other process is running. */
const outputs = {
  'docs/installing.md': ['imported'],
  'docs/once.md': ['imported'],
};

for (const [name, find] of Object.entries(runtimes)) {
  test(`the JavaScript programs of the manual run unchanged on ${name}`, async () => {
    const runtime = await find();
    // A server on which no import has run yet.
    await using server = await startRedis();
    const printed: Record<string, string[]> = {};
    for (const { title, language, code } of programs) {
      const file = language === 'cjs' ? 'index.cjs' : 'index.mjs';
      await consumer.write(file, relocated(code, { '127.0.0.1:6379': new URL(server.url).host }));
      const [page = ''] = title.split(':');
      printed[page] = [...(printed[page] ?? []), await consumer.run(file, { runtime })];
    }
    assert.deepEqual(printed, outputs);
  });
}

test('the store of docs/custom-store.md works with the SQLite of Node.js', async () => {
  const example = await readFile(join(repository, 'examples/sqlite-store.ts'), 'utf8');
  await consumer.write('sqlite-store.ts', example);
  await consumer.write(
    'sqlite.ts',
    `
      import { DatabaseSync } from 'node:sqlite';
      import { tryAcquire } from 'dlock-js';
      import { SqliteStore } from './sqlite-store.ts';
      const [one, two] = [1, 2].map(() => new SqliteStore(new DatabaseSync('locks.db')));
      const lease = await tryAcquire(one, 'import');
      console.log(await tryAcquire(two, 'import'));
      await lease.extend();
      console.log(await lease.release());
      const next = await tryAcquire(two, 'import');
      console.log(next.fence > lease.fence);
      await next.release();
    `,
  );
  assert.equal(await consumer.run('sqlite.ts'), 'null\ntrue\ntrue');
});
