/** Which rows a sweep must leave alone. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { PostgresStore, schema } from 'dlock-js/postgres';
import type { Pool } from 'pg';
import { openSchema } from '../../../support/servers/postgres.js';

/** Adds the row of a lock that was last held two days ago. */
const addStale = (pool: Pool, name: string, awaited = 'epoch') =>
  pool.query(
    `INSERT INTO dlock_locks (key, name, ends, awaited)
    VALUES (sha256(convert_to($1, 'UTF8')), $1, now() - interval '2 days', $2)`,
    [`dlock:${name}`, awaited],
  );

/** Sweeps, and resolves to the names that are left. */
async function sweep(pool: Pool): Promise<string[]> {
  const sweeping = new PostgresStore(pool);
  await sweeping.release('swept by', 'a');
  await sweeping.settled();
  const { rows } = await pool.query('SELECT substr(name, 7) AS name FROM dlock_locks');
  return rows.map(({ name }) => name).sort();
}

test('a sweep of a partitioned table keeps a held lock that has the address of a stale row', async () => {
  await using database = await openSchema();
  const { pool } = database;
  await pool.query(schema().replace(/WITH \(.*\)$/, 'PARTITION BY HASH (key)'));
  for (const part of [0, 1]) {
    const values = `FOR VALUES WITH (MODULUS 2, REMAINDER ${part})`;
    await pool.query(`CREATE TABLE part${part} PARTITION OF dlock_locks ${values}`);
  }
  const names = [...'abcdefghij'];
  // After a grant, `settled` would sweep. So this store is never asked to settle.
  const holder = new PostgresStore(pool);
  for (const name of names) {
    await holder.acquire(name, 'a', 60_000);
    await addStale(pool, `stale ${name}`);
  }
  const alike = `SELECT FROM part0 JOIN part1 ON part0.ctid = part1.ctid AND part0.token <> part1.token`;
  assert.ok((await pool.query(alike)).rowCount, 'a held and a stale row have the same address');
  assert.deepEqual(await sweep(pool), names);
});

test('a sweep keeps an old row while a process watches the lock', async () => {
  await using database = await openSchema();
  const { pool } = database;
  await pool.query(schema());
  await addStale(pool, 'forgotten');
  await addStale(pool, 'watched', 'infinity');
  assert.deepEqual(await sweep(pool), ['watched']);
});

test('a sweep keeps the row of a lock that was used today, and with it the last fence', async () => {
  await using database = await openSchema();
  const { pool } = database;
  await pool.query(schema());
  await addStale(pool, 'of today');
  await pool.query(`UPDATE dlock_locks SET ends = now() - interval '23 hours'`);
  assert.deepEqual(await sweep(pool), ['of today']);
});

test('a sweep passes over a stale row that a transaction is granting, and does not wait for it', async () => {
  await using database = await openSchema();
  const { pool } = database;
  await pool.query(schema());
  await addStale(pool, 'forgotten');
  await addStale(pool, 'taken');
  const client = await pool.connect();
  try {
    await client.query(`BEGIN;
      UPDATE dlock_locks SET token = 'a', ends = now() + interval '1 minute' WHERE name = 'dlock:taken'`);
    assert.deepEqual(await sweep(pool), ['taken']);
  } finally {
    client.release(true);
  }
});
