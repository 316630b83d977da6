/** PostgresStore behind PgBouncer, which may use another connection for each transaction. */

import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { acquire } from 'dlock-js';
import { openStore } from 'dlock-js/open';
import { PostgresStore, schema } from 'dlock-js/postgres';
import { Client, Pool } from 'pg';
import postgres from 'postgres';
import postgres4 from 'postgres4';
import { eventually, thief } from '../../../../src/testing/fixture.js';
import { startPgBouncer } from '../../../support/servers/pgbouncer.js';
import { startPostgres } from '../../../support/servers/postgres.js';
import { ended, nextMessage, startWorker } from '../../../support/workers.js';
import { assertWakes } from '../shared/client-cases.js';
import { assertEven, runAll, startTaker } from '../shared/turn-taker.js';

interface Section {
  readonly fence: number;
  readonly begin: number;
  readonly end: number;
}

describe('postgres behind PgBouncer, in transaction mode', () => {
  let server: Awaited<ReturnType<typeof startPostgres>>;
  let bouncer: Awaited<ReturnType<typeof startPgBouncer>>;
  let pool: Pool;
  let directPool: Pool;
  let direct: PostgresStore;

  before(async () => {
    server = await startPostgres();
    bouncer = await startPgBouncer(server.port);
    directPool = new Pool({ connectionString: server.url });
    directPool.on('error', () => {});
    pool = new Pool({ connectionString: bouncer.url });
    pool.on('error', () => {});
    direct = new PostgresStore(directPool);
    await directPool.query(schema());
  });
  after(async () => {
    await pool.end();
    await directPool.end();
    await bouncer.stop();
    await server.stop();
  });

  test('with 25 waiting callers in each of 4 processes, there are no errors, and only one holds the lock at a time', {
    timeout: 120_000,
  }, async () => {
    const worker = new URL('./workers/crowd.ts', import.meta.url);
    const crowds = Array.from({ length: 4 }, () => startWorker(worker, bouncer.url, 'crowd', '25'));
    await Promise.all(crowds.map(nextMessage));
    const told = crowds.map(nextMessage<Section[]>);
    for (const crowd of crowds) crowd.send('begin');
    const sections = (await Promise.all(told)).flat().sort((a, b) => a.fence - b.fence);
    assert.deepEqual(await Promise.all(crowds.map(ended)), [0, 0, 0, 0]);
    assert.equal(sections.length, 100);
    for (const [index, { begin }] of sections.entries()) {
      const { end = 0 } = sections[index - 1] ?? {};
      assert.ok(begin >= end, `section ${index} began ${end - begin} ms too early`);
    }
  });

  test('if notifications do not arrive, `watch` fails, and waiting processes poll', async () => {
    const store = new PostgresStore(pool, { timeout: 4_000 });
    const failure = () => store.watch('deaf', () => {}).catch((error) => error);
    const first = await failure();
    assert.equal(await failure(), first, 'the store does not try again at once');
    assert.match(first.message, /no notification arrives/);
    await direct.acquire('deaf', thief, 60_000);
    const attempt = await store.acquire('deaf', '1'.repeat(32), 60_000, 5_000);
    assert.ok(!attempt.granted && attempt.placeFor && attempt.ahead === 0, 'it still has a place');
    assert.equal(await store.release('deaf', '1'.repeat(32)), false);
    const waiting = acquire(store, 'deaf');
    await direct.release('deaf', thief);
    assert.equal(await (await waiting).release(), true);
  });

  test('processes that poll get the lock as often as those that receive notifications', async () => {
    const urls = [bouncer.url, server.url, bouncer.url, server.url, bouncer.url, server.url];
    const takers = await Promise.all(urls.map((url) => startTaker('', url, 'mixed', 20, 0)));
    assertEven(await runAll(takers));
  });

  test('with a `listener` that connects directly, the store receives notifications', async () => {
    const listener = () => new Client({ connectionString: server.url });
    const store = new PostgresStore(pool, { listener });
    await assertWakes(direct, store, 'direct');
  });

  test("with the user's lock_timeout, an opened store leaves no backend waiting for a locked table", async (t) => {
    await directPool.query("ALTER ROLE CURRENT_USER SET lock_timeout = '2s'");
    t.after(() => directPool.query('ALTER ROLE CURRENT_USER RESET lock_timeout'));
    // The setting applies only to new backends.
    await using fresh = await startPgBouncer(server.port);
    await using store = await openStore(fresh.url, { timeout: '2s' });
    const migration = await directPool.connect();
    t.after(() => migration.release(true));
    await migration.query('BEGIN; LOCK TABLE dlock_locks');
    const waiting = 'SELECT FROM pg_locks WHERE NOT granted';
    const isWaiting = async () => (await directPool.query(waiting)).rows.length > 0;

    const failed = assert.rejects(store.acquire('blocked', thief, 60_000));
    await eventually('a backend waits', isWaiting);
    await failed;
    await eventually('no backend waits', async () => !(await isWaiting()));
  });

  const clients = {
    'postgres.js 3': () => postgres(bouncer.url),
    'postgres.js 4 with max_pipeline: 1': () => postgres4(bouncer.url, { max_pipeline: 1 }),
  };
  for (const [name, connect] of Object.entries(clients)) {
    test(`${name}: thirty locks can be acquired, extended and released at once`, async () => {
      const sql = connect();
      const store = new PostgresStore(sql);
      await Promise.all(
        Array.from({ length: 30 }, async (_, index) => {
          const lease = await acquire(store, `sql ${index}`);
          await lease.extend();
          assert.equal((await direct.acquire(`sql ${index}`, thief, 1_000)).granted, false);
          assert.equal(await lease.release(), true);
        }),
      );
      await sql.end();
    });
  }
});
