/** What `checkStore` finds on PostgreSQL and its clients. */
import assert from 'node:assert/strict';
import { after, describe, test } from 'node:test';
import { checkStore } from 'dlock-js/check';
import { openStore } from 'dlock-js/open';
import { PostgresStore, schema } from 'dlock-js/postgres';
import createKnex from 'knex';
import { Client, Pool, type PoolConfig } from 'pg';
import postgres from 'postgres';
import { passOn, startProxy } from '../../support/proxy/proxy.js';
import { startPgBouncer } from '../../support/servers/pgbouncer.js';
import { startPostgres } from '../../support/servers/postgres.js';
import { rememberWarnings } from '../../support/warnings.js';
import { postgresRecipe } from '../docs/orm-recipes.js';
import {
  assertFinds,
  assertUnsafe,
  cutOnceAt,
  type Expected,
  startBalancer,
  withPort,
} from './findings.js';

const [server, other] = await Promise.all([
  startPostgres(['-c wal_level=logical']),
  startPostgres(),
]);
after(() => Promise.all([server.stop(), other.stop()]));
const warnings = rememberWarnings();
const table = schema();

/** Resolves to the rows of the last statement. */
async function run(url: string, ...statements: string[]) {
  const client = new Client(url);
  await client.connect();
  await using _client = { [Symbol.asyncDispose]: () => client.end() };
  let rows: unknown[] = [];
  for (const statement of statements) ({ rows } = await client.query(statement));
  return rows;
}

let databases = 0;

/** Resolves to the URL of a new database, in which these statements have run. */
async function databaseWith(...statements: string[]): Promise<string> {
  const url = Object.assign(new URL(server.url), { pathname: `db${++databases}` });
  await run(server.url, `CREATE DATABASE ${url.pathname.slice(1)}`);
  await run(url.href, ...statements);
  return url.href;
}

function openPool(connectionString: string, options: PoolConfig = {}) {
  const limits = { connectionTimeoutMillis: 60_000, lock_timeout: 5_000 };
  const pool = new Pool({ connectionString, ...limits, ...options }).on('error', () => {});
  return Object.assign(pool, { [Symbol.asyncDispose]: () => pool.end() });
}

const asUser = (url: string, username: string) => Object.assign(new URL(url), { username }).href;

const tables: [what: string, statements: string[], Expected][] = [
  ['is as schema() makes it', [table], {}],
  ['has further columns', [table, 'ALTER TABLE dlock_locks ADD id serial'], {}],
  [
    'is partitioned',
    [
      table.replace('WITH (fillfactor = 50)', 'PARTITION BY HASH (key)'),
      'CREATE TABLE part PARTITION OF dlock_locks FOR VALUES WITH (MODULUS 1, REMAINDER 0)',
    ],
    {},
  ],
  [
    'has no time zones',
    [table.replaceAll('timestamptz', 'timestamp(3)')],
    { 'table-definition': /timestamptz/ },
  ],
  [
    'has whole seconds',
    [table.replaceAll('timestamptz', 'timestamptz(0)')],
    { 'table-definition': /rounds/ },
  ],
  ['has milliseconds', [table.replaceAll('timestamptz', 'timestamptz(3)')], {}],
  ['has no key', [table.replace('PRIMARY KEY', '')], { 'table-definition': /primary key/ }],
  ['has json', [table.replaceAll('jsonb', 'json')], { 'table-definition': /jsonb/ }],
  [
    'has a column without a default',
    [table, 'ALTER TABLE dlock_locks ADD tenant int NOT NULL'],
    { 'locks-fail': /tenant/ },
  ],
  ['is unlogged', [table.replace('TABLE', 'UNLOGGED TABLE')], { durability: /unlogged/ }],
  [
    'has a namesake',
    [table, 'CREATE SCHEMA shop', schema('shop.dlock_locks')],
    { 'second-table': /schema shop/ },
  ],
  [
    'is only in another schema',
    ['CREATE SCHEMA shop', schema('shop.dlock_locks')],
    { 'table-missing': /schema has one \(shop\)/, 'second-table': /schema shop/ },
  ],
];

describe('the table', { concurrency: 4 }, () => {
  for (const [what, statements, expected] of tables) {
    test(what, async () => {
      await assertFinds(await databaseWith(...statements), expected);
    });
  }

  test('is missing, and stays so', async () => {
    const url = await databaseWith(
      'CREATE USER guest',
      'REVOKE CREATE ON SCHEMA public FROM PUBLIC',
    );
    await assertFinds(url, { 'not-created': /no table dlock_locks/ });
    const missing = { 'table-missing': /no table dlock_locks/ };
    await assertFinds(url, missing, { createTable: false });
    await assertFinds(asUser(url, 'guest'), missing);
    await using pool = openPool(url);
    await assertFinds(new PostgresStore(pool), missing);
    assert.deepEqual(await run(url, "SELECT to_regclass('dlock_locks') AS id"), [{ id: null }]);
  });

  test('gets one row and no sweep from many checks', async () => {
    const url = await databaseWith(table);
    let sent = '';
    await using proxy = await startProxy(server.port, (link) => {
      link.client.on('data', (bytes) => {
        sent += bytes;
      });
      passOn(link);
    });
    await using store = await openStore(withPort(url, proxy));
    for (let count = 0; count < 10; count++) await assertFinds(store, {});
    assert.match(sent, /INSERT INTO/);
    assert.doesNotMatch(sent, /DELETE FROM/);
    assert.equal((await run(url, 'SELECT FROM dlock_locks')).length, 1);
  });
});

describe('the server', { concurrency: 4 }, () => {
  test('gives a user with the permissions of the manual no false alarm', async () => {
    const url = await databaseWith(
      table,
      'CREATE USER app',
      // As before version 14.
      'REVOKE SELECT (oid) ON pg_subscription FROM PUBLIC',
      'REVOKE EXECUTE ON FUNCTION pg_control_system FROM PUBLIC',
      'GRANT SELECT, INSERT, UPDATE, DELETE ON dlock_locks TO app',
    );
    await assertFinds(asUser(url, 'app'), {});
    await run(url, 'REVOKE DELETE ON dlock_locks FROM app');
    await assertFinds(asUser(url, 'app'), { 'no-clean-up': /DELETE/ });
    await run(url, 'REVOKE UPDATE ON dlock_locks FROM app');
    await assertFinds(asUser(url, 'app'), { 'no-clean-up': /DELETE/, 'locks-fail': /permission/ });
  });

  test('allows the user one connection', async () => {
    const grant = 'GRANT ALL ON dlock_locks TO single';
    const url = await databaseWith(table, 'CREATE USER single CONNECTION LIMIT 1', grant);
    await assertFinds(asUser(url, 'single'), {
      'one-connection': /too many connections/,
      polling: /not woken/,
    });
  });

  test('does not flush commits', async () => {
    const url = `${await databaseWith(table)}?options=-c%20synchronous_commit%3Doff`;
    await assertFinds(url, { durability: /synchronous_commit/ });
  });

  test('is read-only', async () => {
    const readOnly = '?options=-c%20default_transaction_read_only%3Don';
    await Promise.all([
      assertFinds((await databaseWith(table)) + readOnly, { replica: /read-only/ }),
      assertFinds((await databaseWith()) + readOnly, { replica: /read_only/ }),
    ]);
  });

  test('is behind PgBouncer', async () => {
    await using bouncer = await startPgBouncer(server.port);
    await assertFinds(withPort(await databaseWith(table), bouncer), { polling: /no notification/ });
  });

  test('subscribes to the table of another server', async () => {
    const url = await databaseWith(table, 'CREATE PUBLICATION everything FOR ALL TABLES');
    await run(other.url, `CREATE DATABASE ${new URL(url).pathname.slice(1)}`);
    const subscriber = withPort(url, other);
    await run(
      subscriber,
      table,
      `CREATE SUBSCRIPTION copy CONNECTION '${url}' PUBLICATION everything`,
    );
    await assertFinds(subscriber, { 'possible-replica': /subscription/ });
    await assertFinds(url, {});
    await using balancer = await startBalancer([server, ...Array(20).fill(other)]);
    await assertUnsafe(withPort(url, balancer), { replica: /Some connections/ });
  });

  test('is one of two behind an address', async () => {
    await run(server.url, table);
    await using first = await startBalancer([server, server, other]);
    await assertUnsafe(withPort(server.url, first), {
      'several-servers': /did not find the table/,
    });
    await run(other.url, table);
    await using second = await startBalancer([server, server, other]);
    await using pool = openPool(withPort(server.url, second));
    await assertUnsafe(new PostgresStore(pool), { 'several-servers': /got a lock/ });
  });
});

describe('the client', () => {
  test('is a pool as the manual describes it, or one with the defaults', async () => {
    const url = await databaseWith(table);
    await using sound = openPool(url);
    await assertFinds(new PostgresStore(sound), {});
    const options = '-c default_transaction_isolation=serializable';
    await using plain = openPool(url, { connectionTimeoutMillis: 0, lock_timeout: 0, options });
    plain.removeAllListeners('error');
    await assertFinds(new PostgresStore(plain), {
      'client-setting': /serializable.*connectionTimeoutMillis.*lock_timeout.*'error'/s,
    });
  });

  test('is postgres.js, or a query function', async () => {
    const url = await databaseWith(table);
    const sql = postgres(url);
    await using _sql = { [Symbol.asyncDispose]: () => sql.end() };
    const oneConnection = { 'one-connection': /dlock --check/ };
    await assertFinds(new PostgresStore(sql), oneConnection);
    await using pool = openPool(url);
    await assertFinds(new PostgresStore((text, values) => pool.query(text, values)), {
      ...oneConnection,
      polling: /cannot listen/,
    });
  });

  test('is the recipe for Knex, which numbers the parameters anew', async () => {
    const connection = await databaseWith(table.replaceAll('timestamptz', 'timestamp'));
    const knex = createKnex({ client: 'pg', connection });
    await using _knex = { [Symbol.asyncDispose]: () => knex.destroy() };
    await assertUnsafe(postgresRecipe('Knex', { knex }), { 'table-definition': /timestamptz/ });
  });

  test('loses its connection while the settings are read', async () => {
    const url = await databaseWith(table.replaceAll('timestamptz', 'timestamp'));
    await using proxy = await cutOnceAt(server, 'json_build_object');
    await assertFinds(withPort(url, proxy), { 'table-definition': /timestamptz/ });
  });

  test('is in a transaction', async () => {
    const client = new Client(await databaseWith(table));
    await client.connect();
    await using _client = { [Symbol.asyncDispose]: () => client.end() };
    await client.query('BEGIN');
    const store = new PostgresStore(client);
    const expected = { uncommitted: /open transaction/ };
    await assertFinds(store, expected);
    await assertFinds(new PostgresStore((text, values) => client.query(text, values)), expected);
    assert.deepEqual(warnings, []);
  });

  test('is a pool with an idle connection in a transaction', async () => {
    await using pool = openPool(await databaseWith(table));
    const [leaked, sound] = [await pool.connect(), await pool.connect()];
    await leaked.query('BEGIN');
    leaked.release();
    sound.release();
    await assertFinds(new PostgresStore(pool), { uncommitted: /open transaction/ });
  });

  test('is a pool with no connection outside a transaction', async () => {
    await using pool = openPool(await databaseWith(table), { max: 2 });
    for (const client of [await pool.connect(), await pool.connect()])
      await client.query('BEGIN').finally(() => client.release());
    await assertFinds(new PostgresStore(pool), { uncommitted: /open transaction.*refuses/ });
  });
});

test('the location survives a restart, and tells databases apart', async () => {
  const locationOf = async (url: string) => {
    await using store = await openStore(url);
    return (await checkStore(store)).location;
  };
  const url = await databaseWith(table);
  const before = await locationOf(url);
  await server.restart();
  assert.equal(await locationOf(url), before);
  assert.notEqual(await locationOf(await databaseWith(table)), before);
});
