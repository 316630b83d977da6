/** The helpers that start PostgreSQL and PgBouncer for tests: servers can be frozen and killed, and always end. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { access, stat } from 'node:fs/promises';
import { describe, test } from 'node:test';
import { execa } from 'execa';
import { Client } from 'pg';
import { eventually } from '../../../src/testing/fixture.js';
import { temporaryDirectory } from '../../support/servers/directories.js';
import { startPgBouncer } from '../../support/servers/pgbouncer.js';
import { startPostgres } from '../../support/servers/postgres.js';
import { built } from '../../support/workers.js';

/** Runs a query on a new connection, and returns the first column of its first row. */
async function ask(connectionString: string, question: string, timeout = 10_000) {
  const client = new Client({ connectionString, connectionTimeoutMillis: timeout });
  client.on('error', () => {});
  try {
    await client.connect();
    const [row] = (await client.query({ text: question, rowMode: 'array' })).rows;
    return row?.[0];
  } finally {
    void client.end().catch(() => {});
  }
}

describe('startPostgres()', () => {
  test('passes arguments to the server, which does not answer while it is frozen', async () => {
    await using server = await startPostgres(['-c', 'work_mem=7MB']);
    assert.equal(await ask(server.url, 'SHOW work_mem'), '7MB');
    const before = new Client({ connectionString: server.url });
    before.on('error', () => {});
    await before.connect();
    await server.freeze();
    await assert.rejects(ask(server.url, 'SELECT 1', 300), /timeout/);
    let isAnswered = false;
    const late = before.query('SELECT 1').then(() => {
      isAnswered = true;
    });
    await assert.rejects(ask(server.url, 'SELECT 1', 300), /timeout/);
    assert.equal(isAnswered, false, 'on an existing connection');
    await server.thaw();
    await late;
    await before.end();
  });

  for (const state of ['running', 'frozen']) {
    test(`restarts a server that was killed while ${state}, with its data and arguments`, async () => {
      await using server = await startPostgres(['-c', 'work_mem=7MB']);
      await ask(server.url, 'CREATE TABLE kept AS SELECT 42 AS value');
      if (state === 'frozen') await server.freeze();
      await server.kill();
      await assert.rejects(ask(server.url, 'SELECT 1'), /ECONNREFUSED/);
      await server.restart();
      assert.equal(await ask(server.url, 'SELECT value FROM kept'), 42);
      assert.equal(await ask(server.url, 'SHOW work_mem'), '7MB');
    });
  }

  test('reports why the server does not start', async () => {
    await assert.rejects(startPostgres(['-c', 'no_such_setting=1']), /come up: .*no_such_setting/s);
  });

  for (const [signal, state] of [
    ['SIGTERM', 'running'],
    ['SIGKILL', 'running'],
    ['SIGKILL', 'frozen'],
  ] as const) {
    test(`ends a ${state} server and deletes its data when ${signal} ends the process`, async () => {
      const child = runServer(state === 'frozen' ? 'await server.freeze();' : '');
      const [said] = await once(child.stdout, 'data');
      const [directory, url] = String(said).trim().split(' ') as [string, string];
      child.kill(signal);
      await child;
      const isGone = () =>
        access(directory).then(
          () => false,
          ({ code }) => code === 'ENOENT',
        );
      await eventually('its data is removed', isGone);
      await assert.rejects(ask(url, 'SELECT 1'), /ECONNREFUSED/);
    });
  }

  test('does not keep the process alive', async () => {
    const program = `await (await import('${built('servers/postgres')}')).startPostgres();`;
    const { exitCode } = await runProgram(program);
    assert.equal(exitCode, 0);
  });

  const skip = process.getuid?.() !== 0 && 'only root must start the server as another user';

  test('starts the server if only root may write to TMPDIR', { skip }, async () => {
    const directory = temporaryDirectory();
    assert.equal((await stat(directory)).mode & 0o777, 0o700);
    const child = runServer('', { TMPDIR: directory });
    const said = await Promise.race([
      once(child.stdout, 'data'),
      child.then(({ stderr }) => stderr),
    ]);
    assert.match(String(said), / postgres:/);
    child.kill('SIGTERM');
    await child;
  });
});

test('startPgBouncer() shares a few connections among many clients, and ends with its block', async () => {
  await using server = await startPostgres();
  let url = '';
  {
    await using bouncer = await startPgBouncer(server.port);
    url = bouncer.url;
    const question = `SELECT inet_server_port() || ' ' || inet_client_addr()`;
    assert.match(await ask(url, question), new RegExp(`^${server.port} `));
    const clients = Array.from({ length: 30 }, () => new Client({ connectionString: url }));
    await Promise.all(clients.map((client) => client.connect()));
    await Promise.all(clients.map((client) => client.query('SELECT pg_sleep(0.05)')));
    const count = `SELECT count(*)::int FROM pg_stat_activity WHERE backend_type = 'client backend'`;
    const backends = await ask(server.url, count);
    assert.ok(backends <= 11, `${backends}`);
    await Promise.all(clients.map((client) => client.end()));
  }
  await assert.rejects(ask(url, 'SELECT 1'), /ECONNREFUSED/);
});

/** Starts a process that starts a server, and prints the directory of its data and its URL. */
function runServer(then = '', env: NodeJS.ProcessEnv = {}) {
  const program = `
    const { startPostgres } = await import('${built('servers/postgres')}');
    const { Client } = (await import('pg')).default;
    const server = await startPostgres();
    const client = new Client({ connectionString: server.url });
    client.on('error', () => {});
    await client.connect();
    const [{ data_directory }] = (await client.query('SHOW data_directory')).rows;
    ${then}
    console.log(data_directory, server.url);
    setInterval(() => {}, 1_000);`;
  return runProgram(program, env);
}

function runProgram(program: string, env: NodeJS.ProcessEnv = {}) {
  const args = ['--input-type=module', '--eval', program];
  return execa(process.execPath, args, { env, reject: false, stdin: 'ignore' });
}
