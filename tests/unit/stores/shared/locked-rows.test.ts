/** Statements that meet a locked row are repeated, one at a time. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { pause } from '../../../../src/base/time/clock.js';
import { MysqlStore } from '../../../../src/stores/mysql/index.js';
import { PostgresStore } from '../../../../src/stores/postgres/index.js';
import { LockedRows } from '../../../../src/stores/shared/sql/locked-rows.js';
import { useFakeClock } from '../../../support/fake-clock.js';
import { cut } from '../../../support/scripted-store.js';

const clock = useFakeClock();
const locked = new Error('the row is locked');
const newRows = () => new LockedRows((error) => error === locked, 5_000, 250);

test('a statement is repeated until the row is free, and counts as waiting meanwhile', async () => {
  const rows = newRows();
  let isLocked = true;
  const answer = rows.send(async () => (isLocked ? Promise.reject(locked) : 'done'));
  await clock.advance(3_000);
  assert.equal(rows.waiting, 1);
  isLocked = false;
  await clock.advance(1_000);
  assert.equal(await answer, 'done');
  assert.deepEqual([rows.waiting, rows.obstacle], [0, undefined]);
});

test('another error ends the wait, since the statement may have been carried out', async () => {
  const errors = [locked, cut, locked];
  const answer = newRows().send(() => Promise.reject(errors.shift()));
  await clock.passing(assert.rejects(answer, cut));
  assert.deepEqual(errors, [locked]);
});

test('many statements share one connection for their repetitions, and none is sent after the timeout', async () => {
  const rows = newRows();
  const start = clock.monotonic();
  const sentAt: number[] = [];
  const statement = () => {
    sentAt.push(clock.monotonic() - start);
    return pause(250).then(() => Promise.reject(locked));
  };
  const all = Array.from({ length: 30 }, () => assert.rejects(rows.send(statement), locked));
  await clock.passing(Promise.all(all));
  const repetitions = sentAt.slice(30);
  assert.ok(
    repetitions.length > 10 && repetitions.length < 20,
    `${repetitions.length} repetitions`,
  );
  assert.ok(Math.max(...repetitions) < 5_000);
  assert.equal(rows.waiting, 0);
});

/** Each returns a store whose rows are all locked. It calls `block` with the time for which the server would wait. */
const stores = {
  MySQL: (block: (ms: number) => Promise<void>) =>
    new MysqlStore(async (text) => {
      if (text.includes('information_schema')) return [];
      if (!text.includes('NOWAIT')) await block(1_000);
      throw Object.assign(new Error('locked'), { errno: 1205 });
    }),
  PostgreSQL: (block: (ms: number) => Promise<void>) =>
    new PostgresStore(async (text, values) => {
      if (!text.includes('dlock_locks')) return [];
      if (text.includes('xmax')) return [{ locker: '7' }];
      await block(Number(values.at(-1)));
      throw Object.assign(new Error('locked'), { code: '55P03' });
    }),
};

// If one transaction has locked many rows, the requests for them leave the connections to other locks.
for (const [name, storeOf] of Object.entries(stores)) {
  test(`${name}: twenty locked rows occupy connections for less than four seconds in all`, async () => {
    let total = 0;
    const store = storeOf((ms) => {
      total += ms;
      return pause(ms);
    });
    const requests = [];
    for (let job = 0; job < 20; job++) {
      requests.push(assert.rejects(store.acquire(`job ${job}`, 'token', 1_000), /locked/));
      await clock.advance(job === 0 ? 1_000 : 100);
    }
    await clock.passing(Promise.all(requests));
    assert.ok(total >= 1_000 && total < 4_000, `${total} ms`);
  });
}
