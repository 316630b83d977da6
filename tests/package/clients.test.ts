/** The installed package with the real clients, at run time and in TypeScript. */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { startMemcached, startRedis } from '../support/servers.js';
import {
  Consumer,
  nodeOf,
  oldestNode,
  readManifest,
  specifiersOf,
  testedVersions,
} from './consumer.js';

const versions = await testedVersions();
const clients = [
  '@aws-sdk/client-dynamodb',
  '@aws-sdk/lib-dynamodb',
  '@valkey/valkey-glide',
  'ioredis',
  'ioredis5',
  'iovalkey',
  'mariadb',
  'memcache-client',
  'mysql2',
  'redis',
  'redis4',
  'redis5',
];
const api = '@opentelemetry/api';
const consumer = await Consumer.create(
  Object.fromEntries(
    ['@types/node', 'croner', api, ...clients].map((name) => [name, versions[name] ?? '*']),
  ),
);
after(() => consumer[Symbol.asyncDispose]());
const manifest = await readManifest(consumer.installed);

test('importing the package loads no client, and no other package except croner and the API of OpenTelemetry', async () => {
  const foreign = /\/node_modules\/(?!(dlock-js|croner|@opentelemetry\/api)\/)/;
  const ours = await consumer.runConsumer('loaded.mjs', { args: specifiersOf(manifest) });
  const loaded = ours.split('\n');
  assert.deepEqual(
    loaded.filter((url) => foreign.test(url)),
    [],
  );
  for (const file of targets()) {
    const path = file.replace('./', '/node_modules/dlock-js/');
    assert.ok(
      loaded.some((url) => url.endsWith(path)),
      `${path} was not seen to be loaded`,
    );
  }
  // Makes sure that the same check notices a client that is loaded.
  for (const client of ['redis', 'ioredis', 'memcache-client']) {
    const theirs = await consumer.runConsumer('loaded.mjs', { args: [client] });
    assert.ok(theirs.includes(`/node_modules/${client}/`), `${client} was not seen to be loaded`);
  }
});

const files = ['subpaths.mts', 'subpaths.cts', 'copies.ts', 'clients.ts'];

/** @param extension of the declarations that the compiler must have read. */
function assertRead(read: readonly string[], extension: string) {
  const declarations = targets().map((file) => file.replace(/\.(c?)js$/, '.d.$1ts'));
  for (const types of declarations.filter((file) => file.endsWith(extension))) {
    const path = types.replace('./', '/node_modules/dlock-js/');
    assert.ok(
      read.some((file) => file.endsWith(path)),
      `${path} was not read`,
    );
  }
}

/**
 * All checks run with `skipLibCheck` off, since the declarations of the package and of all these clients are correct.
 * The compiler takes long for them, on one processor.
 */
describe('TypeScript', { concurrency: 2 }, () => {
  before(async () => {
    await consumer.add('package/consumers/subpaths.ts', 'subpaths.mts');
    await consumer.add('package/consumers/subpaths.ts', 'subpaths.cts');
    await consumer.add('package/consumers/copies.ts', 'copies.ts');
    await consumer.add('integration/types/clients.ts', 'clients.ts');
    await consumer.add('package/consumers/await-using.ts', 'await-using.ts');
  });

  for (const { moduleResolution, module } of [
    { moduleResolution: 'node16', module: 'node16' },
    // attw checks in every run that `bundler` finds the same declarations.
    ...(process.env.DLOCK_ALL_CASES ? [{ moduleResolution: 'bundler', module: 'preserve' }] : []),
  ]) {
    test(`TypeScript accepts every subpath and client under ${moduleResolution}`, async () => {
      const read = await consumer.compile(files, { moduleResolution, module });
      assertRead(read, moduleResolution === 'bundler' ? '.d.ts' : 'ts');
    });
  }

  test('TypeScript 6 accepts every subpath under node10, which does not read exports', async () => {
    const options = { moduleResolution: 'node10', module: 'commonjs', ignoreDeprecations: '6.0' };
    assertRead(await consumer.compile(['subpaths.cts'], options, 'tsc6'), '.d.cts');
  });

  test('the declarations need no types of Node.js if the DOM has AbortSignal', async () => {
    const options = { module: 'nodenext', lib: ['ES2022', 'DOM'], types: [] };
    const read = await consumer.compile(['subpaths.mts'], options);
    assert.ok(!read.some((file) => file.includes('@types/node')));
  });

  test('await using excludes a second process, on clients that are also caches', async () => {
    await consumer.add('package/consumers/cache-and-lock.ts', 'cache-and-lock.ts');
    const emit = { noEmit: false, outDir: 'cache', skipLibCheck: true };
    await consumer.compile(['cache-and-lock.ts'], { module: 'nodenext', ...emit });
    await using redis = await startRedis();
    await using memcached = await startMemcached();
    for (const server of [redis.url, memcached.address]) {
      const run = (side: string) =>
        consumer.run('cache/cache-and-lock.js', { args: [server, side] });
      assert.deepEqual(await Promise.all([run('0'), run('1')]), ['99', '100']);
    }
  });

  for (const { target, native } of [
    { target: 'ES2022', native: false },
    { target: 'ESNext', native: true },
  ]) {
    const how = native ? 'as it is' : `lowered to ${target}`;
    test(`await using works on Node.js ${oldestNode}, ${how}`, async () => {
      const outDir = target.toLowerCase();
      const emit = { noEmit: false, outDir, target, lib: [target], skipLibCheck: true };
      await consumer.compile(['await-using.ts'], { module: 'nodenext', ...emit });
      const written = await consumer.read(`${outDir}/await-using.js`);
      assert.equal(/await using lease =/.test(written), native);
      await consumer.run(`${outDir}/await-using.js`, { runtime: await nodeOf(oldestNode) });
    });
  }
});

/** The built files that package.json names for a subpath, for `import` and for `require`. */
function targets(): string[] {
  const modules = Object.values(manifest.exports).filter((target) => typeof target === 'object');
  return modules.flatMap((conditions) => Object.values(conditions)) as never;
}
