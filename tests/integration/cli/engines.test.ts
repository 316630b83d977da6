/** The command while PostgreSQL, MariaDB or etcd is down or silent. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { eventually } from '../../../src/testing/fixture.js';
import { assertLine, dlock } from '../../support/command.js';
import { openDatabase } from '../../support/mysql.js';
import { startPostgres } from '../../support/servers/postgres.js';
import { startSilentServer } from '../../support/servers/silent.js';
import { startEtcd, startMysql } from '../../support/servers.js';

const ran = ['job', '--', 'echo', 'ran'];

describe('a server that is not up', { concurrency: 3 }, () => {
  const notUp = /^dlock: lock "job": waiting for the store, which is not up \(.*\)\n$/;

  async function assertWaitsFor(store: string, start: () => Promise<unknown>): Promise<void> {
    const atOnce = await dlock(ran, { store });
    assert.equal(atOnce.exitCode, 69, String(atOnce.stderr));
    const started = dlock(['--wait', '5m', ...ran], { store });
    let said = '';
    started.stderr?.on('data', (data) => {
      said += data;
    });
    await eventually('it waits for the store', () => said.includes('\n'), 60_000);
    await start();
    const outcome = await started;
    assert.deepEqual([outcome.exitCode, outcome.stdout], [0, 'ran\n'], String(outcome.stderr));
    assert.match(String(outcome.stderr), notUp);
  }

  test('MySQL', async () => {
    await using server = await startMysql();
    await using database = await openDatabase(server.url);
    await server.kill();
    await assertWaitsFor(database.url, () => server.restart());
  });

  test('etcd', async () => {
    await using server = await startEtcd();
    await server.kill();
    await assertWaitsFor(server.url.replace('http', 'etcd'), () => server.restart());
  });

  test('PostgreSQL', async () => {
    await using server = await startPostgres();
    await server.kill();
    await assertWaitsFor(server.url, () => server.restart());
  });
});

describe('69 within the time limit if the server does not answer', { concurrency: 3 }, () => {
  for (const [scheme, path] of [
    ['postgres', ''],
    ['mysql', '/app'],
    ['etcd', ''],
    ['etcds', ''],
  ] as const) {
    test(scheme, async () => {
      await using server = await startSilentServer();
      const store = `${scheme}://user:swordfish@127.0.0.1:${server.port}${path}`;
      for (const wait of ['0', '1s']) {
        const outcome = await dlock(['-q', '--wait', wait, ...ran], { store });
        assert.deepEqual([outcome.exitCode, outcome.stdout], [69, ''], String(outcome.stderr));
        assertLine(outcome, /lock "job": .*(within \d+ ms|time)/i);
        assert.doesNotMatch(String(outcome.stderr), /swordfish/);
      }
    });
  }
});
