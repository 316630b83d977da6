/** A table with further columns: one for each word in the sources of the statements, and some usual ones. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { after, test } from 'node:test';
import { PostgresStore, schema } from 'dlock-js/postgres';
import { inspectPostgres } from '../../../../src/stores/postgres/inspect.js';
import { type Operation, operations } from '../../../../src/stores/postgres/operations.js';
import { findLocker, pass } from '../../../../src/stores/postgres/statements.js';
import { openSchema } from '../../../support/servers/postgres.js';
import { testQueue } from '../shared/queue-model.js';

const database = await openSchema();
after(() => database[Symbol.asyncDispose]());
const { pool } = database;

const sources = ['statements', 'queue-statements', 'batch-form', 'shared-batches', 'inspect'];
const words = sources.flatMap((file) => {
  const source = new URL(`../../../../src/stores/postgres/${file}.ts`, import.meta.url);
  return readFileSync(source, 'utf8').match(/\b[a-z_]+\b/g) ?? [];
});
const columns = [...new Set([...words, 'version', 'tenant_id'])]
  .filter((word) => !['ctid', 'xmax'].includes(word))
  .map((word) => `ADD IF NOT EXISTS "${word}" smallint DEFAULT 0`);
await pool.query(schema());
await pool.query(`ALTER TABLE dlock_locks DROP CONSTRAINT dlock_locks_pkey, ADD UNIQUE (key),
  ADD id bigserial PRIMARY KEY, ADD created_at timestamptz NOT NULL DEFAULT now(), ${columns}`);
const create = () => new PostgresStore(pool);
const store = create();

test('further columns: the server accepts every statement', async () => {
  const texts = Object.values<Operation>(operations)
    .flatMap(({ single, batch, grouped }) => [single, batch ?? [], grouped?.batch ?? []].flat())
    .concat(pass)
    .map((statement) => statement('dlock_locks'));
  assert.ok(texts.length >= 30, `${texts.length} statements`);
  for (const text of texts) await pool.query(`PREPARE checked AS ${text}; DEALLOCATE checked`);
});

testQueue({ name: 'further columns', create, watches: false, follows: 'all' });

test('further columns: the command reads and breaks locks', async () => {
  const inspector = inspectPostgres(
    { use: (work: (client: unknown) => unknown) => work(pool) } as never,
    'dlock:',
    'dlock_locks',
  );
  for (const limit of [1, 2]) {
    const name = `broken ${limit}`;
    await store.acquireShared(name, 'a', 60_000, limit);
    const [holder] = (await inspector.read(name)).holders;
    assert.equal(holder && (await inspector.replace(name, holder, 'b')), true);
    assert.equal(await store.release(name, 'b'), true);
  }
  assert.deepEqual(await inspector.transactions?.('job', undefined), []);
});

test('further columns: a transaction records a period, and is found meanwhile', async (t) => {
  await store.acquire('recorded', 'a', 60_000);
  const client = await pool.connect();
  t.after(() => client.release(true));
  await client.query('BEGIN');
  const query = (text: string, values: unknown[]) => client.query(text, values);
  assert.equal(await store.record(query, 'recorded', 'a', 'done', 60_000), true);
  const keyOf = `SELECT encode(key, 'hex') AS hex FROM dlock_locks WHERE name = 'dlock:recorded'`;
  const [{ hex }] = (await pool.query(keyOf)).rows;
  assert.equal((await pool.query(findLocker('dlock_locks'), [hex, '1000'])).rowCount, 1);
});

test('further columns: a sweep deletes stale rows', async () => {
  const table = 'swept';
  await pool.query(`CREATE TABLE ${table} (LIKE dlock_locks INCLUDING ALL)`);
  await pool.query(`INSERT INTO ${table} (key, name) VALUES ('stale', 'stale')`);
  const sweeping = new PostgresStore(pool, { table });
  await sweeping.release('swept by', 'a');
  await sweeping.settled();
  assert.equal((await pool.query(`SELECT FROM ${table}`)).rowCount, 0);
});
