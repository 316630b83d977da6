/** The queue of a PostgresStore, for exclusive and for shared locks. */
import assert from 'node:assert/strict';
import { after, describe, test } from 'node:test';
import { PostgresStore, schema } from 'dlock-js/postgres';
import { thief } from '../../../../src/testing/fixture.js';
import { openSchema } from '../../../support/servers/postgres.js';
import { testInTurn } from '../shared/fairness-cases.js';
import { assertEven, assertWithinLimits, takeTurns } from '../shared/turn-taker.js';

const own = await openSchema();
after(() => own[Symbol.asyncDispose]());
const { pool, url } = own;
await pool.query(schema());
const store = new PostgresStore(pool);

describe('postgres: the queue', { concurrency: 3 }, () => {
  const waiting = async (name: string): Promise<number> => {
    const { rows } = await pool.query(`SELECT queue FROM dlock_locks WHERE name = $1`, [
      `dlock:${name}`,
    ]);
    return rows[0]?.queue?.length ?? 0;
  };

  testInTurn(() => ({ store, url, waiting }));

  test('while a lock is reserved for one reader, other readers can share it', async () => {
    const name = 'readers next';
    await using _watch = await store.watch(name, () => {});
    await store.acquire(name, thief, 600_000);
    const ask = (token: string) => store.acquireShared(name, token, 60_000, Infinity, 5_000);
    for (const token of ['first', 'second']) assert.equal((await ask(token)).granted, false);
    await store.release(name, thief);
    assert.equal((await ask('second')).granted, true);
    assert.equal((await ask('first')).granted, true);
  });

  test('six processes get the lock equally often, and leave no places behind', async () => {
    assertEven(await takeTurns(url, 'turns', [1, 1, 1, 1, 1, 1]));
    assert.equal(await waiting('turns'), 0);
  });

  test('processes with limits of 1, 2, 3 and Infinity share a lock within their limits, and none starves', async () => {
    const limits = [1, 2, 3, Infinity, 1, 2, 3, Infinity];
    assertWithinLimits(await takeTurns(url, 'mixed', limits), limits);
  });
});
