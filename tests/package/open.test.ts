/** `openStore` and `schedule` in a new project that has only one client. */
import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { build } from 'esbuild';
import { execa } from 'execa';
import { temporaryDirectory } from '../support/servers/directories.js';
import { startSilentServer } from '../support/servers/silent.js';
import { startRedis } from '../support/servers.js';
import { Consumer, testedVersions } from './consumer.js';

const { croner = '', redis = '' } = await testedVersions();
const consumer = await Consumer.create({ croner, redis });
after(() => consumer[Symbol.asyncDispose]());

/** The hourly import, but due every second. It ends the process in its first run. */
const job = `
  const store = await openStore(process.env.DLOCK_STORE);
  schedule(store, 'import', '* * * * * *', ({ signal }, { time }) => runImport(time, signal));
  function runImport(time, signal) {
    process.stdout.write(String([time instanceof Date, signal.aborted]), () => process.exit());
  }`;
const programs = {
  'job.mjs': `import { openStore } from 'dlock-js/open'; import { schedule } from 'dlock-js/schedule'; ${job}`,
  'job.cjs': `const { openStore } = require('dlock-js/open'); const { schedule } = require('dlock-js/schedule');
    (async () => { ${job} })();`,
};

const page = await readFile(join(consumer.installed, 'docs/installing.md'), 'utf8');
const [, banner = ''] = /--banner:js="(.*)"/.exec(page) ?? [];

async function assertRuns(file: string): Promise<void> {
  await using server = await startRedis();
  const run = (DLOCK_STORE: string) =>
    execa(process.execPath, [file], { env: { DLOCK_STORE }, timeout: 120_000 });
  assert.equal((await run(server.url)).stdout, 'true,false');
  await assert.rejects(run(server.url.replace('redis', 'postgres')), /package pg: npm install pg/);
}

for (const [name, code] of Object.entries(programs)) {
  test(`${name} runs, also bundled by esbuild, and names a missing client`, async () => {
    await consumer.write(name, code);
    const source = join(consumer.folder, name);
    await assertRuns(source);
    const isEsm = name.endsWith('.mjs');
    // The bundle contains the client, so it runs without node_modules.
    const outfile = join(temporaryDirectory(), `bundled-${name}`);
    const { warnings } = await build({
      entryPoints: [source],
      outfile,
      bundle: true,
      platform: 'node',
      ...(isEsm && { format: 'esm', banner: { js: banner } }),
    });
    assert.deepEqual(warnings, []);
    await assertRuns(outfile);
  });
}

test('the package installs beside old clients, and says which versions it needs', async () => {
  await using server = await startSilentServer();
  const host = `127.0.0.1:${server.port}`;
  const clients = [
    [
      '@aws-sdk/client-dynamodb',
      '3.515.0',
      '3.521',
      `dynamodb://local/locks?endpoint=http://${host}`,
    ],
    ['memcache-client', '0.10', '1', `memcached://${host}`],
    ['mongodb', '5', '6', `mongodb://${host}`],
    ['pg', '7', '8.0.3', `postgres://${host}`],
    ['redis', '3', '4', `redis://${host}`],
  ] as const;
  await using old = await Consumer.create({ ...Object.fromEntries(clients), mariadb: '2' });
  await old.write(
    'old.mjs',
    `import { openStore } from 'dlock-js/open';
    Object.assign(process.env, { AWS_ACCESS_KEY_ID: 'none', AWS_SECRET_ACCESS_KEY: 'none' });
    for (const url of process.argv.slice(2)) await openStore(url).catch(({ message }) => console.log(message));`,
  );
  const printed = await old.run('old.mjs', { args: clients.map(([, , , url]) => url) });
  const expected = clients.map(
    ([name, , needed]) =>
      `the package ${name} must be version ${needed} or later: npm install ${name}@latest`,
  );
  assert.deepEqual(printed.split('\n'), expected);

  await old.write(
    'mariadb.cjs',
    `const pool = require('mariadb').createPool('mariadb://root@${host}/app');
    try { new (require('dlock-js/mysql').MysqlStore)(pool); } catch ({ message }) { console.log(message); }
    process.exit();`,
  );
  assert.match(await old.run('mariadb.cjs'), /needs version 3 or later/);
});
