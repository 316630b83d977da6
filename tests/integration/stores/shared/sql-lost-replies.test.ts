/**
 * The database carries out a statement of a waiting process, but the answer is lost. The process asks again, and must
 * still get the lock.
 */
import assert from 'node:assert/strict';
import { after, describe, test } from 'node:test';
import { tryAcquire } from 'dlock-js';
import { MysqlStore } from 'dlock-js/mysql';
import { PostgresStore, schema } from 'dlock-js/postgres';
import type { LockStore, Query } from '../../../../src/store.js';
import { eventually, thief } from '../../../../src/testing/fixture.js';
import { openDatabase } from '../../../support/mysql.js';
import { openSchema } from '../../../support/servers/postgres.js';

const database = await openDatabase();
after(() => database[Symbol.asyncDispose]());
const own = await openSchema();
after(() => own[Symbol.asyncDispose]());
await own.pool.query(schema());

const stores: { [name: string]: (lossy: (query: Query) => Query) => LockStore } = {
  mysql: (lossy) => new MysqlStore(lossy((text, values) => database.pool.query(text, values))),
  postgres: (lossy) =>
    new PostgresStore(lossy((text, values) => own.pool.query(text, values)) as never),
};

/** How many answers a process gets until it has the lock, if it is refused three times. */
const answersIn: { [name: string]: number } = { mysql: 7, postgres: 5 };
const token = '1'.repeat(32);

for (const [name, open] of Object.entries(stores)) {
  describe(`${name}: a waiting process gets the lock`, () => {
    for (let lost = 1; lost <= Number(answersIn[name]); lost++) {
      test(`though answer ${lost} is lost`, async () => {
        const lock = `${name} ${lost}`;
        let answers = 0;
        const store = open((query) => async (text, values) => {
          const answer = await query(text, values);
          answers += 1;
          if (answers === lost) throw new Error('the answer is lost');
          return answer;
        });
        const other = open((query) => query);
        const ask = () => store.acquire(lock, token, 60_000, 2_000).catch(() => undefined);
        assert.equal((await other.acquire(lock, thief, 60_000)).granted, true);
        for (let times = 0; times < 3; times++) assert.ok(!(await ask())?.granted);
        assert.equal(await other.release(lock, thief), true);
        await eventually('it has the lock', async () => (await ask())?.granted === true);
        assert.ok(answers >= lost, `${answers} answers`);
        assert.equal(await tryAcquire(other, lock), null);
        assert.equal(await store.extend(lock, token, 60_000), true);
        assert.equal(await store.release(lock, token), true);
        await store.settled?.();
        assert.equal(await (await tryAcquire(other, lock))?.release(), true);
      });
    }
  });
}
