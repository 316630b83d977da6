/** Tables and settings of PostgreSQL with which a lock could get two holders. */
import assert from 'node:assert/strict';
import { after, describe, test } from 'node:test';
import { acquire, adopt, once, tryAcquire } from 'dlock-js';
import { openStore } from 'dlock-js/open';
import { PostgresStore, schema } from 'dlock-js/postgres';
import createKnex from 'knex';
import { CompiledQuery, Kysely, PostgresDialect } from 'kysely';
import { Pool, type PoolConfig } from 'pg';
import { eventually } from '../../../../src/testing/fixture.js';
import { startPgBouncer } from '../../../support/servers/pgbouncer.js';
import { startPostgres } from '../../../support/servers/postgres.js';
import { postgresRecipe } from '../../docs/orm-recipes.js';

const server = await startPostgres();
after(() => server.stop());

function openPool(connectionString: string, config?: PoolConfig) {
  const pool = new Pool({ connectionString, ...config }).on('error', () => {});
  return Object.assign(pool, { [Symbol.asyncDispose]: () => pool.end() });
}

async function run(url: string, statement: string) {
  await using pool = openPool(url);
  return (await pool.query(statement)).rows;
}

let databases = 0;

/** Resolves to the URL of a new database, in which these statements have run. */
async function databaseWith(...statements: string[]): Promise<string> {
  const name = `db${++databases}`;
  await run(server.url, `CREATE DATABASE ${name}`);
  const url = Object.assign(new URL(server.url), { pathname: name }).href;
  await run(url, statements.join(';'));
  return url;
}

const setting = (url: string, text: string) => `${url}?options=${encodeURIComponent(`-c ${text}`)}`;

test('with synchronous_commit = off, a crash forgets no grant, extension or period', async () => {
  await using own = await startPostgres(['-c synchronous_commit=off', '-c autovacuum=off']);
  await run(own.url, `${schema()}; CHECKPOINT`);
  await using pool = openPool(own.url, { max: 1 });
  const store = new PostgresStore(pool);
  const isKept = async (name: string) =>
    (
      await run(
        own.url,
        `SELECT ends > now() + '5m' AS kept FROM dlock_locks WHERE name = 'dlock:${name}'`,
      )
    )[0]?.kept;
  /** A later commit that waits would also save the earlier ones, so each write gets a crash of its own. */
  async function crashAfter(write: () => Promise<unknown>) {
    const [{ pid }] = await run(
      own.url,
      "SELECT pid FROM pg_stat_activity WHERE backend_type = 'walwriter'",
    );
    process.kill(pid, 'SIGSTOP');
    await write();
    const { rows } = await pool.query('SHOW synchronous_commit');
    assert.deepEqual(rows, [{ synchronous_commit: 'off' }], 'the session keeps its setting');
    await own.restart();
  }
  await crashAfter(() => store.acquireShared('shared', 'token', 600_000, 2));
  assert.equal(await isKept('shared'), true);
  await crashAfter(() => store.acquire('job', 'token', 240_000));
  assert.equal(await isKept('job'), false);
  await crashAfter(() => store.extend('job', 'token', 600_000));
  assert.equal(await isKept('job'), true);
  await crashAfter(() => once(store, 'report', '2026-11-24T05', () => {}));
  assert.deepEqual(await once(store, 'report', '2026-11-24T05', () => {}), {
    ran: false,
    reason: 'done',
  });
});

describe('a table', { concurrency: 4 }, () => {
  const withoutZone = schema().replaceAll('timestamptz', 'timestamp');

  // London is in UTC for a part of the year.
  for (const zone of ['Europe/Berlin', 'America/New_York', 'Europe/London']) {
    test(`without time zones works in UTC, and is refused in ${zone}`, async () => {
      const url = await databaseWith(withoutZone);
      await using inUtc = await openStore(setting(url, 'timezone=UTC'));
      await using pool = openPool(setting(url, `timezone=${zone}`), { max: 1 });
      let logins = 0;
      const elsewhere = new PostgresStore(pool.on('connect', () => logins++));
      const refusal = {
        name: 'StoreError',
        message: /time zones.*ends and awaited to timestamptz/,
      };
      await using lease = await acquire(inUtc, 'job');
      await assert.rejects(tryAcquire(elsewhere, 'job'), refusal);
      await assert.rejects(acquire(elsewhere, 'free', { limit: 2 }), refusal);
      const ticket = (await acquire(inUtc, 'handed over')).handOver();
      await assert.rejects(adopt(elsewhere, ticket), refusal);
      assert.equal(logins, 1);
      const repair =
        'ALTER TABLE dlock_locks ALTER ends TYPE timestamptz, ALTER awaited TYPE timestamptz';
      await run(setting(url, 'timezone=UTC'), repair);
      await lease.extend();
      assert.equal(await tryAcquire(elsewhere, 'job'), null);
    });
  }

  const rounding = 'CREATE DOMAIN seconds AS timestamptz(0)';
  for (const type of ['timestamptz(0)', 'timestamptz(2)', 'seconds', 'date']) {
    test(`that rounds its times to ${type} is refused and stays empty, until it is repaired`, async () => {
      const url = await databaseWith(rounding, schema().replaceAll('timestamptz', type));
      await using store = await openStore(url);
      const refusal = { refusal: 'table-definition', message: /rounds.*without a precision/ };
      await assert.rejects(tryAcquire(store, 'job'), refusal);
      await assert.rejects(acquire(store, 'job', { limit: 2 }), refusal);
      assert.deepEqual(await run(url, 'SELECT FROM dlock_locks'), []);
      await run(url, 'ALTER TABLE dlock_locks ALTER ends TYPE timestamptz(3)');
      await using _lease = await acquire(store, 'job');
    });
  }

  test('may have a further column whose type forbids NULL', async () => {
    const url = await databaseWith(
      schema(),
      'CREATE DOMAIN tenant AS int NOT NULL DEFAULT 1',
      'ALTER TABLE dlock_locks ADD tenant tenant',
    );
    await using store = await openStore(url);
    await using _lease = await acquire(store, 'job');
  });

  test('without its key is refused with the remedy', async () => {
    await using store = await openStore(await databaseWith(schema().replace('PRIMARY KEY', '')));
    await assert.rejects(tryAcquire(store, 'job'), /Make key its primary key/);
  });
});

describe('if another schema has the table, openStore', { concurrency: 4 }, () => {
  const withShop = () => databaseWith('CREATE SCHEMA shop', schema('shop.dlock_locks'));
  const refusal = {
    name: 'StoreError',
    message: /schema has one \(shop\).*Add the parameter schema/,
  };
  const countTables = async (url: string) =>
    (await run(url, "SELECT FROM pg_class WHERE relname = 'dlock_locks'")).length;

  test('creates no second one', async () => {
    const url = await withShop();
    await using store = await openStore(url);
    await assert.rejects(tryAcquire(store, 'job'), refusal);
    assert.equal(await countTables(url), 1);
  });

  test('creates none while that table is being created, at any isolation level', async () => {
    const url = await databaseWith('CREATE SCHEMA shop');
    await using other = openPool(url, { max: 1 });
    await other.query(
      `BEGIN; SELECT pg_advisory_xact_lock(7210563984127); ${schema('shop.dlock_locks')}`,
    );
    await using store = await openStore(setting(url, 'default_transaction_isolation=serializable'));
    const refused = assert.rejects(store.acquire('job', 'token', 1_000), /schema has one/);
    const waiting = "SELECT FROM pg_locks WHERE locktype = 'advisory' AND NOT granted";
    await eventually('the store waits', async () => (await run(url, waiting)).length > 0);
    await other.query('COMMIT');
    await refused;
  });

  test("creates none after the application's SET search_path behind a pooler", async () => {
    await run(
      server.url,
      `CREATE SCHEMA shop; CREATE SCHEMA tenant; ${schema('shop.dlock_locks')}`,
    );
    await using bouncer = await startPgBouncer(server.port);
    await run(bouncer.url, 'SET search_path = tenant');
    await using store = await openStore(bouncer.url);
    await assert.rejects(tryAcquire(store, 'job'), refusal);
    assert.equal(await countTables(server.url), 1);
  });

  for (const [query, tables] of [
    ['schema=shop', 1],
    ['schema=public', 2],
    ['table=public.dlock_locks', 2],
    ['options=-c%20search_path%3Dpublic', 2],
    ['table=other_locks', 1],
  ] as const) {
    test(`works with ${query}`, async () => {
      const url = await withShop();
      await using store = await openStore(`${url}?${query}`);
      await using _lease = await acquire(store, 'job');
      assert.equal(await countTables(url), tables);
    });
  }
});

test('the recipes for Knex and Kysely work behind PgBouncer', async () => {
  await using own = await startPostgres();
  await run(own.url, schema());
  await using bouncer = await startPgBouncer(own.port);
  const knex = createKnex({ client: 'pg', connection: bouncer.url });
  const db = new Kysely({ dialect: new PostgresDialect({ pool: openPool(bouncer.url) }) });
  await using _clients = {
    [Symbol.asyncDispose]: async () => void (await Promise.all([knex.destroy(), db.destroy()])),
  };
  const stores = [
    postgresRecipe('Knex', { knex }),
    postgresRecipe('Kysely', { db, CompiledQuery }),
  ];
  for (const [index, store] of stores.entries()) {
    await using lease = await acquire(store, 'job');
    await lease.extend();
    assert.equal(await tryAcquire(stores[1 - index] ?? store, 'job'), null);
  }
  for (const store of stores) await store.settled?.();
});
