/** `--break` when the store is in trouble: full, slow, split, or blocked by a transaction. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { acquire, type Lease, once, type Query, tryAcquire } from 'dlock-js';
import { openStore } from 'dlock-js/open';
import { createConnection } from 'mysql2/promise';
import { Client } from 'pg';
import { eventually } from '../../../src/testing/fixture.js';
import { dlock, fileStore, statusOf } from '../../support/command.js';
import { openDatabase } from '../../support/mysql.js';
import { startFaultyProxy } from '../../support/proxy/faulty.js';
import { resp } from '../../support/proxy/resp.js';
import { hungRun } from '../../support/runs.js';
import { ask } from '../../support/servers/ports.js';
import { startPostgres } from '../../support/servers/postgres.js';
import { startRedis } from '../../support/servers.js';

const options = { ttl: '5m', timeout: '1m' } as const;
const assertLost = (lease: Lease) =>
  assert.rejects(lease.extend(), { code: 'ERR_DLOCK_LEASE_LOST' });

describe('--break', { concurrency: 3 }, () => {
  test('works on a Redis that is full, also for a shared lock and with a queue', async () => {
    await using server = await startRedis();
    await using store = await openStore(server.url, options);
    const leases = [await acquire(store, 'import'), await acquire(store, 'api', { limit: 2 })];
    await store.acquire('import', 'a'.repeat(32), 60_000, 120_000);
    await ask(server.port, 'CONFIG SET maxmemory 1', 60_000);
    const how = { store: server.url };
    for (const lease of leases) {
      assert.equal((await dlock(['--break', lease.name], how)).exitCode, 0);
      await assertLost(lease);
      const [{ broken, expiresIn }] = (await statusOf([lease.name], how)).locks[0].holders;
      assert.ok(broken && expiresIn > 60_000);
      assert.equal((await dlock(['--break', '--force', lease.name], how)).exitCode, 0);
      assert.deepEqual((await statusOf([lease.name], how)).locks[0].holders, []);
    }
  });

  test('takes the lock before it scans for periods, and spares the run of the next holder', async () => {
    await using server = await startRedis();
    await using proxy = await startFaultyProxy(server.port, resp);
    await using store = await openStore(server.url, options);
    const lease = await acquire(store, 'import');
    const scanning = proxy.hold(([command]) => command?.toUpperCase() === 'SCAN');
    const breaking = dlock(['--break', 'import'], { store: `redis://127.0.0.1:${proxy.ports[0]}` });
    const scan = await scanning;
    await assertLost(lease);
    // As if the broken lease had expired during the scan.
    await store.release('import', 'broken');
    await using _next = await hungRun(store, 'import', '2026-11-24');
    scan.letGo();
    assert.equal((await breaking).exitCode, 0);
    const { periods } = await statusOf(['import'], { store: server.url });
    assert.equal(periods[0].state, 'running');
  });

  test('--force frees a quorum whose votes are split between a dead holder and a break', async () => {
    const urls = [fileStore(), fileStore(), fileStore()];
    for (const [index, token] of ['broken', 'a'.repeat(32)].entries()) {
      await using member = await openStore(`${urls[index]}`, options);
      await member.acquire('import', token, 3_600_000);
    }
    const how = { store: urls.join() };
    assert.equal((await statusOf([], how)).locks[0]?.holders.length, 2);
    assert.equal((await dlock(['--break', '--force', 'import'], how)).exitCode, 0);
    await using store = await openStore(how.store, options);
    await using next = await tryAcquire(store, 'import');
    assert.ok(next);
  });

  test('--force frees a quorum whose holder has one vote on a server that is down', async () => {
    await using down = await startRedis();
    await down.kill();
    const urls = [fileStore(), fileStore(), down.url];
    await using member = await openStore(`${urls[0]}`, options);
    await member.acquire('import', 'a'.repeat(32), 3_600_000);
    const forced = await dlock(['--break', '--force', 'import'], { store: urls.join() });
    assert.equal(forced.exitCode, 0, `${forced.stderr}`);
    await using next = await tryAcquire(member, 'import');
    assert.ok(next);
  });

  async function postgres() {
    const server = await startPostgres();
    const client = new Client(server.url);
    await client.connect();
    const query: Query = (text, values) => client.query(text, values);
    return { server, query, end: () => client.end(), remedy: /pg_terminate_backend\(\d+\)/ };
  }

  async function mysql() {
    const server = await openDatabase();
    const client = await createConnection(server.url);
    const query: Query = (text, values) => client.query(text, values);
    return { server, query, end: () => client.end(), remedy: /innodb_trx/ };
  }

  for (const start of [postgres, mysql]) {
    test(`${start.name}: says that a transaction is in the way, as --status does`, async () => {
      const { server, query, end, remedy } = await start();
      await using _server = server;
      await using _client = { [Symbol.asyncDispose]: end };
      const how = { store: server.url };
      await using store = await openStore(server.url, options);
      await once(store, 'import', '2026-11-23', () => {});
      await using _run = await hungRun(store, 'import', '2026-11-24', {
        ttl: '12s',
        async begin(run) {
          await query('BEGIN', []);
          await run.recordIn(query);
        },
      });
      await using _rollback = {
        [Symbol.asyncDispose]: async () => void (await query('ROLLBACK', [])),
      };
      async function assertInTheWay() {
        const broken = await dlock(['--break', '--force', 'import'], how);
        const { notes } = await statusOf(['import'], how);
        assert.equal(broken.exitCode, 75, `${broken.stderr}`);
        for (const text of [`${broken.stderr}`, notes.join()]) {
          assert.match(text, /an open transaction blocks the period "2026-11-24"/);
          assert.match(text, remedy);
          assert.doesNotMatch(text, /2026-11-23/);
        }
      }
      await assertInTheWay();
      const today = () => statusOf(['import', '--once', '2026-11-24'], how);
      const hasExpired = async () => (await today()).periods[0].state === 'not done';
      await eventually('the lease on the period expires', hasExpired, 60_000);
      await assertInTheWay();
      assert.match((await today()).notes.join('\n'), /^an open transaction.*$/);
      await query('ROLLBACK', []);
      assert.match((await today()).notes.join(), /^found nothing/);
    });
  }
});
