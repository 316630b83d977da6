/** The application uses the store's client, too: it sets time limits, sends queries that fail, and ends the client. */
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { locked, StoreError, tryAcquire } from 'dlock-js';
import { PostgresStore, schema } from 'dlock-js/postgres';
import { Client, Pool } from 'pg';
import postgres from 'postgres';
import postgres4 from 'postgres4';
import { eventually } from '../../../../src/testing/fixture.js';
import { startProxy } from '../../../support/proxy/proxy.js';
import { openSchema } from '../../../support/servers/postgres.js';
import { nextMessage, startWorker } from '../../../support/workers.js';

const database = await openSchema();
after(() => database[Symbol.asyncDispose]());
await database.pool.query(schema());

for (const [client, open] of [
  ['postgres.js 3', postgres],
  ['postgres.js 4', postgres4 as never as typeof postgres],
] as const) {
  test(`${client}: a query that fails after its first rows does not cost the lease`, async (t) => {
    const sql = open(database.url, { max: 1 });
    t.after(() => sql.end());
    const fail = () =>
      assert.rejects(sql`SELECT amount::int FROM unnest(ARRAY['1', '2', 'n/a']) AS amount`, {
        code: '22P02',
      });
    await fail();
    const outcome = await locked(new PostgresStore(sql), client, async (lease) => {
      await fail();
      await lease.extend();
      await fail();
    });
    assert.equal(outcome.ran, true);
  });

  test(`${client}: a watch that begins after sql.end() does not keep the process alive`, async (t) => {
    const file = new URL('workers/end-then-watch.ts', import.meta.url);
    const worker = startWorker(file, database.url, client.slice(-1));
    t.after(() => worker.kill());
    assert.equal(await nextMessage(worker), 'CONNECTION_ENDED');
    await eventually('it has exited', () => worker.exitCode === 0);
  });
}

test('pg: a statement gets no time limit of the client, which would cost a timer', async (t) => {
  const pool = new Pool({ connectionString: database.url });
  t.after(() => pool.end());
  const query = t.mock.method(Client.prototype, 'query');
  await locked(new PostgresStore(pool), 'no timer', () => {});
  const statements = query.mock.calls.map(({ arguments: [statement] }) => Object(statement));
  assert.ok(statements.filter(({ values }) => values).length >= 2);
  assert.ok(statements.every(({ query_timeout }) => query_timeout === undefined));
});

test("pg: the application's query_timeout does not end a statement of the store", async (t) => {
  await database.pool.query(`${schema('slow')};
    CREATE FUNCTION dawdle() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN PERFORM pg_sleep(1.5); RETURN NULL; END';
    CREATE TRIGGER dawdling AFTER INSERT ON slow FOR EACH ROW EXECUTE FUNCTION dawdle()`);
  const pool = new Pool({ connectionString: database.url, query_timeout: 1_000 });
  t.after(() => pool.end());
  await using lease = await tryAcquire(
    new PostgresStore(pool, { table: 'slow', timeout: 30_000 }),
    'slow',
  );
  assert.ok(lease);
});

for (const isFirst of [true, false]) {
  test(`pg: a pool with pipeline: true can be ended while the store's ${isFirst ? 'first' : 'later'} statement hangs`, {
    timeout: 60_000,
  }, async () => {
    const url = new URL(database.url);
    await using proxy = await startProxy(Number(url.port));
    url.port = `${proxy.port}`;
    const pool = new Pool({ connectionString: url.href, pipeline: true, max: 1 });
    await (isFirst ? pool.query('SELECT 1') : locked(new PostgresStore(pool), 'used', () => {}));
    proxy.silence();
    await assert.rejects(tryAcquire(new PostgresStore(pool, { timeout: 500 }), 'x'), StoreError);
    await pool.end();
  });
}
