/** `--status` with few permissions, old tables and long lists; and what other runs say about a holder. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { acquire, once } from 'dlock-js';
import { MysqlStore } from 'dlock-js/mysql';
import { openStore } from 'dlock-js/open';
import { Pool } from 'pg';
import { eventually } from '../../../src/testing/fixture.js';
import { clients, connected } from '../../support/clients.js';
import {
  assertLine,
  blockingScript,
  dlock,
  fileStore,
  listenTo,
  running,
  statusOf,
} from '../../support/command.js';
import { openDatabase } from '../../support/mysql.js';
import { startPostgres } from '../../support/servers/postgres.js';
import { startRedis } from '../../support/servers.js';

const ownerIn = async (store: string) => (await statusOf([], { store })).locks[0]?.holders[0].owner;

describe('--status', { concurrency: 3 }, () => {
  test('a run that waits names the holder, as DLOCK_OWNER has it', async () => {
    const store = fileStore();
    const { script, finish } = blockingScript();
    const { started } = await running(['--ttl', '9s', 'job'], script, {
      store,
      env: { DLOCK_OWNER: 'pod-7' },
    });
    await eventually('the owner shows', async () => (await ownerIn(store)) === 'pod-7', 60_000);
    const waiter = dlock(['-v', '--wait', '5m', 'job', '--', 'true'], { store });
    await listenTo(waiter)('another process holds it (pod-7)');
    await finish();
    await Promise.all([started, waiter]);
  });

  test('exits with 0 for a free lock, as --break does, and with 69 in an outage', async () => {
    const status = await dlock(['--status', '--', '-job']);
    assert.deepEqual(
      [status.exitCode, `${status.stdout}`.split('\n')[1]?.split(/ +/)],
      [0, ['-job', 'none', '-', '-', '0']],
    );
    const broken = await dlock(['--break', 'job']);
    assert.equal(broken.exitCode, 0);
    assert.match(`${broken.stderr}`, /^dlock: "job" is not held\n/);
    await using server = await startRedis();
    await server.kill();
    const url = server.url.replace('//', '//:s3cret-word@');
    for (const store of [url, `${url},${fileStore()}`]) {
      const outage = await dlock(['--status'], { store });
      assert.deepEqual([outage.exitCode, outage.stdout], [69, '']);
      assertLine(outage, /^(?!.*s3cret).*the store cannot be used/);
    }
  });

  test('Redis: works for a read-only user, prints no whole token, and says when it cuts the list', async () => {
    await using server = await startRedis();
    await using store = await openStore(server.url);
    await using opened = await connected(clients['node-redis 6'](server.url));
    const { client } = opened;
    await client.sendCommand('ACL SETUSER reader on >secret ~* +@read +@connection'.split(' '));
    const reader = { store: server.url.replace('//', '//reader:secret@') };
    await using lease = await acquire(store, 'line\nbreak\u202e', { ttl: '5m' });
    for (const format of [[], ['--json']]) {
      const { stdout } = await dlock(['--status', ...format], reader);
      assert.match(`${stdout}`, /line\\nbreak\\u202e/);
      assert.ok(!`${stdout}`.includes(lease.token.slice(0, 9)));
    }
    assert.equal((await dlock(['--break', lease.name], reader)).exitCode, 69);
    const fill = `for index = 1, 10000 do redis.call('SET', 'dlock:' .. index, ARGV[1], 'EX', 600) end`;
    await client.sendCommand(['EVAL', fill, '0', 'a'.repeat(32)]);
    const { locks, complete, notes } = await statusOf([], reader);
    assert.deepEqual([locks.length, complete], [10_000, false]);
    assert.match(notes.join(), /the list is cut/);
  });

  test('Redis: a user who may not write the owner keeps the lease', async () => {
    await using server = await startRedis();
    await using opened = await connected(clients['node-redis 6'](server.url));
    const { client } = opened;
    await client.sendCommand('ACL SETUSER narrow on >secret ~dlock:* ~?dlock:* +@all'.split(' '));
    await using store = await openStore(server.url.replace('//', '//narrow:secret@'));
    await store.acquire('job', 'a'.repeat(32), 60_000);
    assert.equal(
      await store.extend('job', 'a'.repeat(32), 60_000, 1, { label: 'web-3', since: 1 }),
      true,
    );
    assert.equal(await ownerIn(server.url), null);
  });

  test('PostgreSQL: creates no table, and reads more than a page for a read-only user', async () => {
    await using server = await startPostgres();
    const pool = new Pool({ connectionString: server.url });
    const missing = await dlock(['--status'], { store: server.url });
    assert.equal(missing.exitCode, 69);
    assertLine(missing, /"dlock_locks" does not exist/);
    await using store = await openStore(server.url);
    await once(store, 'caf\u00e9', '2026-11-24', () => {});
    await pool.query(`CREATE ROLE reader LOGIN; GRANT SELECT ON dlock_locks TO reader;
      INSERT INTO dlock_locks (key, name, token, ends)
      SELECT sha256(('dlock:' || i)::bytea), 'dlock:' || i, 'other', now() + '1 h' FROM generate_series(1, 6000) i`);
    await pool.end();
    const reader = { store: server.url.replace('postgres@', 'reader@') };
    const { locks, complete, notes } = await statusOf([], reader);
    assert.deepEqual([locks.length, complete, notes], [6_000, true, []]);
    assert.equal((await statusOf(['caf\u00e9'], reader)).periods[0].state, 'done');
  });

  test('MySQL: works for a read-only user', async () => {
    await using database = await openDatabase();
    const url = new URL(database.url);
    Object.assign(url, { username: `reader_${process.pid}`, password: 'secret' });
    await database.pool.query(`CREATE USER ${url.username} IDENTIFIED BY 'secret'`);
    await database.pool.query(`GRANT SELECT ON dlock_locks TO ${url.username}`);
    const store = new MysqlStore(database.pool);
    await store.acquire('job', 'a'.repeat(32), 300_000);
    await store.extend('job', 'a'.repeat(32), 300_000, 1, { label: 'web-3', since: 1 });
    assert.equal(await ownerIn(url.href), 'web-3');
    assert.equal((await dlock(['--break', 'job'], { store: url.href })).exitCode, 69);
    await database.pool.query(`DROP USER ${url.username}`);
  });

  test('MySQL: a table of a released version works, and the printed migration adds the owners', async () => {
    await using database = await openDatabase();
    await database.pool.query('ALTER TABLE dlock_locks DROP name, DROP owner');
    const token = 'a'.repeat(32);
    const renew = () =>
      new MysqlStore(database.pool).extend('job', token, 300_000, 1, { label: 'web-3', since: 1 });
    const store = new MysqlStore(database.pool);
    assert.equal((await once(store, 'job', '2026-11-24', () => {})).ran, true);
    await store.acquire('job', token, 300_000);
    assert.equal(await renew(), true);
    const { locks, notes } = await statusOf([], { store: database.url });
    assert.deepEqual(
      [locks.length, locks[0].exactName, locks[0].holders[0].owner],
      [1, false, null],
    );
    await database.pool.query(`${/ALTER TABLE .*;/.exec(notes[0])}`);
    await renew();
    assert.equal(await ownerIn(database.url), 'web-3');
  });
});
