/** Conditions of the statements that only rare states reach. */
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { MysqlStore } from 'dlock-js/mysql';
import { openDatabase } from '../../../support/mysql.js';
import { open, testBreaking, testFences } from '../shared/safety-cases.js';

const database = await openDatabase();
const store = await open(database.url);
after(async () => {
  await store.close();
  await database[Symbol.asyncDispose]();
});

testFences(store, (name, fence) =>
  database.pool.query('UPDATE dlock_locks SET fence = ? WHERE id = UNHEX(SHA2(?, 256))', [
    fence,
    name,
  ]),
);
testBreaking(store);

test('mysql: a lease that begins within a millisecond lasts its whole ttl', async () => {
  const connection = await database.pool.getConnection();
  try {
    const stopped = new MysqlStore((text, values) => connection.query(text, values));
    await connection.query('SET timestamp = 2000000000.000900');
    await stopped.acquire('rounded', 'a', 1_000);
    await connection.query('SET timestamp = 2000000001.000800');
    assert.equal((await stopped.acquire('rounded', 'b', 1_000)).granted, false);
  } finally {
    connection.destroy();
  }
});
