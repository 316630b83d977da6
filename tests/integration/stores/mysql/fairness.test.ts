/** The queue of a MysqlStore, whose waiting processes poll. */
import assert from 'node:assert/strict';
import { after, describe, test } from 'node:test';
import { acquire, tryAcquire } from 'dlock-js';
import { MysqlStore } from 'dlock-js/mysql';
import { assertFree, assertTaken, eventually, thief } from '../../../../src/testing/fixture.js';
import { openDatabase } from '../../../support/mysql.js';
import { testInTurn } from '../shared/fairness-cases.js';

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

const start = Math.floor(Date.now() / 1_000);
/** Sends statements for which the clock of the server stands still, `ms` after the start of this file. */
function queryAt(ms: number) {
  const client = database.connect();
  client.pool.on('connection', (each) => void each.query(`SET timestamp = ${start + ms / 1_000}`));
  return (text: string, values: unknown[]) => client.query(text, values);
}
const frozen = new MysqlStore(queryAt(0));

async function isGranted(name: string, token: string, asked = frozen): Promise<boolean> {
  return (await asked.acquire(name, token, 60_000, patience)).granted;
}

/** The thief takes the lock, and these tokens join its queue. */
async function lineUp(name: string, ...tokens: string[]): Promise<void> {
  assert.equal(await isGranted(name, thief), true);
  for (const token of tokens) assert.equal(await isGranted(name, token), false);
}

describe('mysql: the queue', () => testInTurn(() => ({ store, url, waiting })));

test('mysql: dead processes keep a free lock from a caller that does not wait for half a second, once', async () => {
  await lineUp('dead', first, second);
  await frozen.release('dead', thief);
  await assertTaken(new MysqlStore(queryAt(490)), 'dead');
  const later = new MysqlStore(queryAt(510));
  for (let round = 0; round < 3; round++) await assertFree(later, 'dead');
});

test('mysql: a process that waits behind dead ones gets the lock, and removes their places', async () => {
  await lineUp('behind', first, second);
  await frozen.release('behind', thief);
  let query = queryAt(490);
  const behind = new MysqlStore((text, values) => query(text, values));
  assert.equal(await isGranted('behind', third, behind), false);
  query = queryAt(560);
  assert.equal(await isGranted('behind', third, behind), true);
  await behind.settled();
  assert.equal(await waiting('behind'), 0);
});

test('mysql: a statement that began just before a release does not overtake the queue', async () => {
  await lineUp('overlap', first);
  const behind = new MysqlStore(queryAt(1));
  assert.equal(await isGranted('overlap', second, behind), false);
  await new MysqlStore(queryAt(20)).release('overlap', thief);
  assert.equal(await isGranted('overlap', second, behind), false, 'after the release');
  await assertTaken(new MysqlStore(queryAt(0)), 'overlap');
  assert.equal(await isGranted('overlap', first), true);
});

test('mysql: after the clock is set back, a dead process does not keep the lock from the next one', async () => {
  await lineUp('set back', first);
  let query = queryAt(1);
  const next = new MysqlStore((text, values) => query(text, values));
  assert.equal(await isGranted('set back', second, next), false);
  await frozen.release('set back', thief);
  query = queryAt(-60_000);
  assert.equal(await isGranted('set back', second, next), true);
});

test('mysql: a process that gives up as the holder releases leaves the lock free', async () => {
  await lineUp('in vain', first);
  await Promise.all([frozen.release('in vain', thief), frozen.release('in vain', first)]);
  await assertFree(frozen, 'in vain');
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

test('mysql: an heir gets the lock ahead of the queue, unless it gives up', async () => {
  const name = 'heir';
  await lineUp(name, first);
  assert.equal(await frozen.release(name, third, second), false, 'only the holder names an heir');
  assert.equal(await frozen.release(name, thief, second), true);
  assert.equal(await isGranted(name, first), false);
  assert.equal(await frozen.extend(name, second, 60_000), false, 'a reservation is no lease');
  assert.equal(await isGranted(name, second), true);
  assert.equal(await frozen.release(name, second, third), true);
  assert.equal(await frozen.release(name, third), false, 'the heir gives up');
  assert.equal(await isGranted(name, first), true);
});

test('mysql: an heir that gives up too late does not free the lock of the next holder', async () => {
  await lineUp('late');
  await frozen.release('late', thief, first);
  const later = new MysqlStore(queryAt(1_000));
  assert.equal(await isGranted('late', second, later), true);
  await frozen.release('late', first);
  await assertTaken(later, 'late');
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
  let holder = thief;
  await modest.acquire(name, holder, 60_000);
  for (const token of [first, second, third]) {
    assert.equal(await isGranted(name, token, modest), false);
    assert.equal(await modest.release(name, holder), true);
    await eventually('it is granted', () => isGranted(name, token, modest));
    holder = token;
    await modest.settled();
  }
  assert.equal(await waiting(name), 1, 'only the first place could not be removed');
  await pool.query(`DROP USER ${user}`);
});
