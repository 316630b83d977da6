/** The queue of a MysqlStore, whose waiting processes poll. */
import assert from 'node:assert/strict';
import { after, describe, test } from 'node:test';
import { AcquireTimeoutError, acquire, tryAcquire } from 'dlock-js';
import { MysqlStore } from 'dlock-js/mysql';
import { altered, eventually, thief } from '../../../../src/testing/fixture.js';
import { openDatabase } from '../../../support/mysql.js';
import { lineUpFor } from '../shared/fairness-cases.js';
import { assertEven, assertInOrder, takeTurns } from '../shared/turn-taker.js';

const database = await openDatabase();
after(() => database[Symbol.asyncDispose]());
const { pool, url } = database;
const store = new MysqlStore(pool);

const patience = 5_000;
const [first, second, third] = ['1', '2', '3'].map((digit) => digit.repeat(32)) as [
  string,
  string,
  string,
];

/** The ids of the places in the queue begin like the id of the lock. */
const rowsOf = async (name: string): Promise<number> => {
  const [rows] = await pool.query(
    'SELECT id FROM dlock_locks WHERE LEFT(id, 16) = LEFT(UNHEX(SHA2(?, 256)), 16)',
    [name],
  );
  return (rows as unknown[]).length;
};
const waiting = async (name: string) => (await rowsOf(name)) - 1;
const engine = { store, url, waiting };

describe('mysql: the queue', { concurrency: 3 }, () => {
  test('processes get the lock in the order in which they began to wait', async () => {
    const takers = await lineUpFor(engine, 'order', 4);
    await store.release('order', thief);
    await assertInOrder(takers);
  });

  test('after the first three waiting processes are killed, the fourth gets the lock half a second after its release', async () => {
    const takers = await lineUpFor(engine, 'killed', 4);
    await Promise.all(takers.slice(0, 3).map((taker) => taker.end('SIGKILL')));
    const start = performance.now();
    await store.release('killed', thief);
    await takers[3]?.outcome();
    const waited = performance.now() - start;
    assert.ok(waited > 400 && waited < 3_000, `${waited} ms`);
    await eventually(
      'the places of the killed processes are removed',
      async () => (await waiting('killed')) === 0,
    );
  });

  test('a frozen process does not block those behind it, and gets the lock later', async () => {
    const [next, behind] = await lineUpFor(engine, 'frozen', 2);
    next.child.kill('SIGSTOP');
    await store.release('frozen', thief);
    const [fence = NaN] = (await behind.outcome()).fences;
    next.child.kill('SIGCONT');
    assert.ok(Number((await next.outcome()).fences[0]) > fence);
  });

  test('four processes get the lock equally often, and leave no places behind', async () => {
    assertEven(await takeTurns(url, 'turns', [1, 1, 1, 1]));
    await eventually('nobody has a place', async () => (await waiting('turns')) === 0);
  });
});

test('mysql: without contention, a lock takes two statements, also after others have waited', async () => {
  const texts: string[] = [];
  const counted = new MysqlStore((text, values) => {
    texts.push(text);
    return pool.query(text, values);
  });
  await (await tryAcquire(counted, 'alone'))?.release();
  await counted.settled();
  const holder = await acquire(counted, 'alone');
  const waits = acquire(store, 'alone');
  await eventually('it waits', async () => (await waiting('alone')) === 1);
  await holder.release();
  await (await waits).release();
  await eventually('its place is gone', async () => (await waiting('alone')) === 0);
  await (await acquire(counted, 'alone')).release();
  texts.splice(0);
  await (await acquire(counted, 'alone')).release();
  assert.equal(texts.length, 2, texts.join('\n'));
});

test('mysql: a process that has stopped waiting does not keep others from the lock', async () => {
  await store.acquire('in vain', thief, 60_000);
  await assert.rejects(acquire(store, 'in vain', { wait: 200 }), AcquireTimeoutError);
  await eventually('its place is gone', async () => (await waiting('in vain')) === 0);
  await store.release('in vain', thief);
  const lease = await tryAcquire(store, 'in vain');
  assert.equal(await lease?.release(), true);
});

test('mysql: an heir gets the lock ahead of the queue, unless it gives up', async () => {
  const name = 'heir';
  await store.acquire(name, thief, 60_000);
  assert.equal((await store.acquire(name, first, 60_000, patience)).granted, false);
  assert.equal(await store.release(name, thief, second), true);
  assert.equal((await store.acquire(name, first, 60_000, patience)).granted, false);
  assert.equal(await store.extend(name, second, 60_000), false, 'a promise is no lease');
  assert.equal((await store.acquire(name, second, 60_000, patience)).granted, true);
  assert.equal(await store.extend(name, second, 60_000), true);
  assert.equal(await store.release(name, second, third), true);
  assert.equal(await store.release(name, third), false, 'the heir gives up');
  assert.equal((await store.acquire(name, first, 60_000, patience)).granted, true);
  assert.equal(await store.release(name, first), true);
});

test('mysql: if the place or the lock is deleted from the table, the process still gets the lock', async () => {
  const name = 'removed';
  await store.acquire(name, thief, 60_000);
  const ask = () => store.acquire(name, first, 60_000, patience);
  assert.equal((await ask()).granted, false);
  await pool.query('DELETE FROM dlock_locks WHERE holder = UNHEX(SHA2(?, 256))', [first]);
  await eventually('it has a place again', async () => {
    assert.equal((await ask()).granted, false);
    return (await waiting(name)) === 1;
  });
  await pool.query('DELETE FROM dlock_locks WHERE id = UNHEX(SHA2(?, 256))', [name]);
  await eventually('it is granted', async () => (await ask()).granted);
  assert.equal(await store.release(name, first), true);
});

test('mysql: without the privilege to delete rows, processes wait without a place in the queue', async () => {
  const user = `modest_${process.pid}`;
  const { pathname } = new URL(url);
  await pool.query(`CREATE USER ${user} IDENTIFIED BY 'swordfish'`);
  await pool.query(`GRANT SELECT, INSERT, UPDATE ON ${pathname.slice(1)}.* TO ${user}`);
  const modest = new MysqlStore(database.connect({ user, password: 'swordfish' }));
  const name = 'modest';
  for (let round = 0; round < 4; round++) {
    const holder = await acquire(store, name);
    let refusals = 0;
    const asking = altered(modest, {
      async acquire(...request) {
        const attempt = await modest.acquire(...request);
        refusals += attempt.granted ? 0 : 1;
        return attempt;
      },
    });
    const waits = acquire(asking, name);
    await eventually('it is refused', () => refusals > 0);
    await holder.release();
    assert.equal(await (await waits).release(), true);
    await modest.settled();
  }
  assert.equal(await waiting(name), 1, 'only the first place could not be removed');
  await pool.query(`DROP USER ${user}`);
});
