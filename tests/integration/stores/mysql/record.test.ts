/** `once` in MySQL and MariaDB, recorded in the same transaction as its results. */
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { once } from 'dlock-js';
import { drizzle } from 'drizzle-orm/mysql2';
import knex from 'knex';
import { CompiledQuery, Kysely, MysqlDialect } from 'kysely';
import * as mariadb from 'mariadb';
import { createPool } from 'mysql2';
import { openDatabase } from '../../../support/mysql.js';
import { createResults, openResults } from '../../../support/results.js';
import { type Transactions, testRecording, testTransactions } from '../shared/recording.js';

const database = await openDatabase();
after(() => database[Symbol.asyncDispose]());
const { pool, url } = database;
await pool.query(createResults);
const results = await openResults(url);
after(() => results.close());
const { store } = results;

testRecording({
  url,
  results,
  ask: async (statement, values) =>
    (await pool.query(statement, values))[0] as Record<string, unknown>[],
  losing: 'UPDATE dlock_locks SET ends = 1',
});

const { hostname: host, port, pathname } = new URL(url);
const address = {
  host,
  port: Number(port),
  user: 'root',
  database: pathname.slice(1),
  connectTimeout: 9_000,
};

const clients: Transactions = {
  async 'mariadb, with nestTables'(work) {
    const connection = await mariadb.createConnection({ ...address, nestTables: true });
    await connection.beginTransaction();
    await work((text, values) => connection.query(text, values));
    await connection.commit();
    await connection.end();
  },
  async 'mysql2, with prepared statements'(work) {
    await using connection = await pool.getConnection();
    await connection.beginTransaction();
    await work((text, values) => connection.execute(text, values as never));
    await connection.commit();
  },
  async Knex(work) {
    const builder = knex({ client: 'mysql2', connection: address });
    await builder.transaction((trx) => work((text, values) => trx.raw(text, values as never)));
    await builder.destroy();
  },
  async Kysely(work) {
    const builder = new Kysely<unknown>({ dialect: new MysqlDialect({ pool: createPool(url) }) });
    await builder
      .transaction()
      .execute((trx) => work((text, values) => trx.executeQuery(CompiledQuery.raw(text, values))));
    await builder.destroy();
  },
  async 'Drizzle, over the connection of its transaction'(work) {
    const connection = await pool.getConnection();
    await drizzle({ client: connection }).transaction(() =>
      work((text, values) => connection.query(text, values)),
    );
    connection.release();
  },
};

testTransactions(store, clients);

test('a record fails if the statements that look for its transaction fail', async () => {
  const failing = once(store, 'busy', '2026-11-24T05', (_lease, run) =>
    run.recordIn((text, values) =>
      /^(SAVEPOINT|SET)/.test(text) ? Promise.reject(new Error('busy')) : pool.query(text, values),
    ),
  );
  await assert.rejects(failing, /^Error: busy$/);
});

test('a record through the prepared statements of a pool is refused', async () => {
  const ofMariadb = mariadb.createPool({ ...address, connectionLimit: 1 });
  await using _pool = { [Symbol.asyncDispose]: () => ofMariadb.end() };
  for (const each of [pool, ofMariadb]) {
    const outside = once(store, 'prepared', '2026-11-24T05', (_lease, run) =>
      run.recordIn((text, values) => Object(each).execute(text, values)),
    );
    await assert.rejects(outside, { name: 'TypeError', message: /instead of the pool/ });
  }
});
