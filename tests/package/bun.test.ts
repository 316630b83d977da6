/** The installed package with Bun's own clients, through an outage. runtimes.test.ts has the usual case for Redis. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { after, describe, test } from 'node:test';
import { execa } from 'execa';
import { readPages } from '../support/documents.js';
import { startPostgres } from '../support/servers/postgres.js';
import { startRedis } from '../support/servers.js';
import { Consumer, repository } from './consumer.js';

const consumer = await Consumer.create();
after(() => consumer[Symbol.asyncDispose]());
const bun = join(repository, 'tests/package/node_modules/.bin/bun');

/** Starts a program in which `await step(text)` prints a line, and waits until the test calls `resume`. */
async function start(file: string, code: string, env: NodeJS.ProcessEnv) {
  const head = `import assert from 'node:assert/strict';
    import { acquire, locked, once, tryAcquire } from 'dlock-js';
    const input = console[Symbol.asyncIterator]();
    const step = (text) => (console.log(text), input.next());`;
  await consumer.write(file, `${head}\n${code}\nprocess.exit(0);`);
  const child = execa(bun, [file], { cwd: consumer.folder, env, timeout: 180_000, reject: false });
  const lines = createInterface(child.stdout)[Symbol.asyncIterator]();
  return {
    async says(text: string) {
      const { value, done } = await lines.next();
      assert.equal(done ? (await child).stderr : value, text);
    },
    resume: () => child.stdin.write('\n'),
    [Symbol.dispose]: () => void child.kill('SIGKILL'),
  };
}

describe("Bun's own clients", { concurrency: true }, () => {
  test('with the option of the manual, Redis is found again after a default client has given up', async () => {
    const page = (await readPages()).get('docs/stores/redis-clients.md') ?? '';
    const [, send, option] = /^\| Bun.*? \| `(.*?)` \| `(.*?)`/m.exec(page) ?? [];
    await using server = await startRedis();
    using program = await start(
      'redis.mjs',
      `import { RedisStore } from 'dlock-js/redis';
      const redis = new Bun.RedisClient(process.env.URL, { ${option} });
      const store = new RedisStore(${send});
      const usual = new Bun.RedisClient(process.env.URL);
      await Promise.all([locked(store, 'import', () => {}), usual.connect()]);
      await step('connected');
      // This command waits in the queue until its client gives up.
      await assert.rejects(usual.ping());
      await Bun.sleep(5_000);
      await step('given up');
      const { ran } = await locked(store, 'import', () => {}, { wait: '30s', waitForStore: true });
      await assert.rejects(usual.ping());
      console.log('ran:', ran);`,
      { URL: server.url },
    );
    await program.says('connected');
    await server.kill();
    program.resume();
    await program.says('given up');
    await server.restart();
    program.resume();
    await program.says('ran: true');
  });

  test('PostgresStore takes Bun.sql, listens through it, and outlasts a restart', async () => {
    await using server = await startPostgres();
    using program = await start(
      'postgres.mjs',
      `import { PostgresStore, schema } from 'dlock-js/postgres';
      await Bun.sql.unsafe(schema({ ifNotExists: true }));
      const [one, two] = [new PostgresStore(Bun.sql), new PostgresStore(Bun.sql)];
      const woken = Promise.withResolvers();
      await using watch = await two.watch('import', woken.resolve);
      const lease = await acquire(one, 'import');
      assert.equal(await tryAcquire(two, 'import'), null);
      assert.equal((await two.acquire('import', 'a'.repeat(32), 1_000, 5_000)).granted, false);
      await lease.release();
      await woken.promise;
      await Promise.all([one, two].map((store) => acquire(store, 'shared', { limit: 2 })));
      assert.equal(await tryAcquire(one, 'shared', { limit: 2 }), null);
      assert.equal((await once(one, 'report', '2026-11-24', () => {})).ran, true);
      await step('done');
      await assert.rejects(tryAcquire(one, 'other'), { code: 'ERR_DLOCK_STORE' });
      await step('failed');
      console.log((await once(two, 'report', '2026-11-24', () => {}, { wait: '30s', waitForStore: true })).reason);`,
      { DATABASE_URL: server.url },
    );
    await program.says('done');
    await server.kill();
    program.resume();
    await program.says('failed');
    await server.restart();
    program.resume();
    await program.says('done');
  });

  test('MysqlStore refuses Bun.SQL, and names the remedy', async () => {
    using program = await start(
      'mysql.mjs',
      `import { MysqlStore } from 'dlock-js/mysql';
      const sql = new Bun.SQL('mysql://root@127.0.0.1:1/app'); // never connects
      assert.throws(() => new MysqlStore(sql), { name: 'TypeError', message: /Bun; pass a pool of mysql2/ });
      console.log('refused');`,
      {},
    );
    await program.says('refused');
  });
});

test('dlock starts on Bun 1.3, which reports Node.js 24', async () => {
  await using older = await Consumer.create({ bun: '1.3.14' });
  const runtime = [join(older.folder, 'node_modules/.bin/bun')] as const;
  const args = ['--store', `file://${older.folder}/locks`, 'job', '--', 'echo', 'ran'];
  assert.equal(
    await older.run(join(older.installed, 'dist/cli/start.js'), { runtime, args }),
    'ran',
  );
});
