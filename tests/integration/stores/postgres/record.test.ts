/** `once` in PostgreSQL, recorded in the same transaction as its results. */
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { once } from 'dlock-js';
import { openStore } from 'dlock-js/open';
import { schema } from 'dlock-js/postgres';
import { drizzle } from 'drizzle-orm/node-postgres';
import knex from 'knex';
import { CompiledQuery, Kysely, PostgresDialect } from 'kysely';
import { Client, Pool } from 'pg';
import postgres from 'postgres';
import { DataSource } from 'typeorm';
import { createResults, openResults } from '../../../support/results.js';
import { startPgBouncer } from '../../../support/servers/pgbouncer.js';
import { openSchema, startPostgres } from '../../../support/servers/postgres.js';
import { type Transactions, testRecording, testTransactions } from '../shared/recording.js';

const { pool, url, ...database } = await openSchema();
after(() => database[Symbol.asyncDispose]());
await pool.query(schema());
await pool.query(createResults);
const results = await openResults(url);
after(() => results.close());
const { store } = results;

testRecording({
  url,
  results,
  ask: async (statement, values) => (await pool.query(statement, values)).rows,
  losing: `UPDATE dlock_locks SET token = ''`,
});

const clientsAt = (url: string): Transactions => ({
  async 'postgres.js'(work) {
    const sql = postgres(url);
    await sql.begin((transaction) =>
      work(async (text, values) => transaction.unsafe(text, values as never)),
    );
    await sql.end();
  },
  async Knex(work) {
    const builder = knex({ client: 'pg', connection: url });
    await builder.transaction((trx) =>
      work((text, values) => trx.raw(text.replace(/\$\d+/g, '?'), values as never)),
    );
    await builder.destroy();
  },
  async Kysely(work) {
    const dialect = new PostgresDialect({ pool: new Pool({ connectionString: url }) });
    const builder = new Kysely<unknown>({ dialect });
    await builder
      .transaction()
      .execute((trx) => work((text, values) => trx.executeQuery(CompiledQuery.raw(text, values))));
    await builder.destroy();
  },
  async 'Drizzle, over the client of its transaction'(work) {
    const client = new Client(url);
    await client.connect();
    await drizzle({ client }).transaction(() => work((text, values) => client.query(text, values)));
    await client.end();
  },
  async TypeORM(work) {
    const source = await new DataSource({ type: 'postgres', url }).initialize();
    await source.transaction((manager) => work((text, values) => manager.query(text, values)));
    await source.destroy();
  },
});

testTransactions(store, clientsAt(url));

const server = await startPostgres();
const bouncer = await startPgBouncer(server.port);
const pooled = await openStore(bouncer.url);
after(async () => {
  await pooled.close();
  await bouncer.stop();
  await server.stop();
});
test("an opened store passes on the error of recordIn's function unchanged", async () => {
  const failure = new Error('The query has failed:\nno connection');
  const failing = once(pooled, 'fails', '2026-11-24T05', (_lease, run) =>
    run.recordIn(() => Promise.reject(failure)),
  );
  await assert.rejects(failing, (error) => error === failure);
});

testTransactions(pooled, clientsAt(bouncer.url), ' behind PgBouncer');
