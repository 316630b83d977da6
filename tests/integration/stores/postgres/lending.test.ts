/** The server ends a session while the application's pool of pg is lending its connection to the store. */
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { locked, type StoreError } from 'dlock-js';
import { PostgresStore, schema } from 'dlock-js/postgres';
import { Pool, type PoolClient } from 'pg';
import { eventually, thief } from '../../../../src/testing/fixture.js';
import { startProxy } from '../../../support/proxy/proxy.js';
import { openSchema } from '../../../support/servers/postgres.js';
import { rememberWarnings } from '../../../support/warnings.js';

const warnings = rememberWarnings();
const database = await openSchema();
after(() => database[Symbol.asyncDispose]());
await database.pool.query(schema());

/**
 * A pool behind a proxy. After `endSessionAt(text)`, the proxy holds back the next answer that contains the text, and
 * lets the server end that session. It delivers the answer together with the server's last message, as a busy process
 * would read them.
 */
async function openPool(max = 10) {
  const triggers: string[] = [];
  const url = new URL(database.url);
  const proxy = await startProxy(Number(url.port), ({ client, server }) => {
    let kept: Buffer[] | undefined;
    client.pipe(server);
    server.on('close', () => client.end(Buffer.concat(kept ?? [])));
    server.on('data', async (bytes: Buffer) => {
      if (kept) return kept.push(bytes);
      if (!triggers[0] || !bytes.includes(triggers[0])) return client.write(bytes);
      triggers.shift();
      kept = [bytes];
      const end = 'SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE client_port = $1';
      return database.pool.query(end, [server.localPort]);
    });
  });
  url.port = `${proxy.port}`;
  const pool = new Pool({ connectionString: url.href, max }).on('error', () => {});
  return {
    pool,
    store: new PostgresStore(pool, { timeout: 30_000 }),
    endSessionAt: (text: string) => triggers.push(text),
    async [Symbol.asyncDispose]() {
      await pool.end();
      await proxy[Symbol.asyncDispose]();
      assert.deepEqual(triggers, [], 'each session was ended');
    },
  };
}

const login = 'server_version';
const ran = { ran: true, value: 1 };

test("a session that ends with its login fails the request with the server's reason", async () => {
  await using scene = await openPool();
  scene.endSessionAt(login);
  scene.endSessionAt(login);
  await assert.rejects(
    locked(scene.store, 'login', () => 1),
    (error: StoreError) => Object(error.cause).code === '57P01',
  );
  assert.deepEqual(await locked(scene.store, 'login', () => 1), ran);
});

test('the store survives a session that ends as the application returns its connection', async () => {
  await using scene = await openPool(1);
  scene.endSessionAt('last words');
  const query = scene.pool.query("SELECT 'last words'");
  assert.deepEqual(await locked(scene.store, 'handed on', () => 1), ran);
  await query;
});

test('the store survives a session that ends while it passes over an open transaction', async () => {
  await using scene = await openPool();
  await scene.pool.query('BEGIN');
  scene.endSessionAt(login);
  // As after a login that has failed, the store has no other connection.
  await assert.rejects(scene.store.acquire('passed over', thief, 1_000), /open transaction/);
  await scene.pool.query('ROLLBACK');
});

test("many stores share one listener, which neither stays nor hides the application's errors", async () => {
  await using scene = await openPool(1);
  const { pool } = scene;
  const first = await pool.connect();
  const second: Promise<PoolClient> = pool.connect();
  const runs = Array.from({ length: 30 }, (_, index) =>
    locked(new PostgresStore(new Proxy(pool, {}), { timeout: 30_000 }), `store ${index}`, () => 1),
  );
  await eventually('all stores wait for the pool', () => pool.waitingCount > 30);
  assert.equal(pool.listenerCount('acquire'), 1);
  first.release();
  const lent = await second;
  assert.equal(lent.listenerCount('error'), 0);
  lent.release();
  await Promise.all(runs);
  await eventually('the listener is gone', () => pool.listenerCount('acquire') === 0);
  assert.deepEqual(warnings, []);
});
