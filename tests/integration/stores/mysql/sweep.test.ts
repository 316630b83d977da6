/** The store searches for rows before it deletes them. These rows come into use between the two statements. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { MysqlStore } from 'dlock-js/mysql';
import type { Pool } from 'mysql2/promise';
import { openDatabase } from '../../../support/mysql.js';

/** A store that runs `meanwhile` after each search that has found rows to delete. */
function interrupted(pool: Pool, meanwhile: () => Promise<unknown>): MysqlStore {
  return new MysqlStore(async (text, values) => {
    const result = await pool.query(text, values);
    if (text.includes('HEX(id) AS id') && (result[0] as unknown[]).length > 0) await meanwhile();
    return result;
  });
}

test('mysql: a sweep keeps a stale lock that is taken after its search', async () => {
  await using database = await openDatabase();
  const { pool } = database;
  await pool.query(`INSERT INTO dlock_locks (id, holder, ends, fence)
    VALUES (UNHEX(SHA2('import', 256)), '', -(UNIX_TIMESTAMP() - 90000) * 1000000, 1)`);
  const store = new MysqlStore(pool);
  const granted: boolean[] = [];
  const ask = async (token: string) =>
    granted.push((await store.acquire('import', token, 60_000)).granted);
  const sweeping = interrupted(pool, () => ask('first'));
  await sweeping.release('swept by', 'a');
  await sweeping.settled();
  await ask('second');
  assert.deepEqual(granted, [true, false]);
});

test('mysql: the first in the queue keeps an expired place that is renewed after its search', async () => {
  await using database = await openDatabase();
  const { pool } = database;
  const store = new MysqlStore(pool);
  await store.acquire('import', 'holder', 60_000);
  for (const token of ['late', 'dead']) await store.acquire('import', token, 60_000, 60_000);
  const endOf = (token: string, ends: string) =>
    pool.query(`UPDATE dlock_locks SET ends = ${ends} WHERE holder = UNHEX(SHA2(?, 256))`, [token]);
  for (const token of ['late', 'dead']) await endOf(token, '(UNIX_TIMESTAMP() - 1) * 1000000');
  const first = interrupted(pool, () => endOf('late', '(UNIX_TIMESTAMP() + 60) * 1000000'));
  await first.acquire('import', 'first', 60_000, 60_000);
  await first.settled();
  const [rows] =
    await pool.query(`SELECT holder = UNHEX(SHA2('late', 256)) AS isLate FROM dlock_locks
    WHERE holder IN (UNHEX(SHA2('late', 256)), UNHEX(SHA2('dead', 256)))`);
  assert.deepEqual(rows, [{ isLate: 1 }]);
});

test('mysql: the removal of dead places keeps the row of a released lock, and with it the last fence', async () => {
  await using database = await openDatabase();
  const { pool } = database;
  const store = new MysqlStore(pool);
  await store.acquire('import', 'holder', 60_000);
  await store.acquire('import', 'dead', 60_000, 60_000);
  await pool.query(`UPDATE dlock_locks SET ends = 1 WHERE holder = UNHEX(SHA2('dead', 256))`);
  const releases: boolean[] = [];
  const first = new MysqlStore(async (text, values) => {
    const isSearch = text.includes('HEX(id) AS id') && text.includes('BETWEEN');
    if (isSearch) releases.push(await store.release('import', 'holder'));
    return pool.query(text, values);
  });
  await first.acquire('import', 'first', 60_000, 60_000);
  await first.settled();
  await store.settled();
  const [rows] = await pool.query(
    `SELECT 1 FROM dlock_locks WHERE id = UNHEX(SHA2('import', 256))`,
  );
  assert.deepEqual([releases, (rows as unknown[]).length], [[true], 1]);
});
