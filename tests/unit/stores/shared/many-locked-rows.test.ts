/** If one transaction has locked many rows, the requests for them leave the connections to other locks. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { pause } from '../../../../src/base/clock.js';
import { MysqlStore } from '../../../../src/stores/mysql/index.js';
import { PostgresStore } from '../../../../src/stores/postgres/index.js';
import { useFakeClock } from '../../../support/fake-clock.js';

const clock = useFakeClock();

/** Each returns a store whose rows are all locked. It calls `block` with the time for which the server would wait. */
const stores = {
  MySQL: (block: (ms: number) => Promise<void>) =>
    new MysqlStore(async (text) => {
      if (!text.includes('NOWAIT')) await block(1_000);
      throw Object.assign(new Error('locked'), { errno: 1205 });
    }),
  PostgreSQL: (block: (ms: number) => Promise<void>) =>
    new PostgresStore(async (text, values) => {
      if (text.includes('xmax')) return [{ locker: '7' }];
      await block(Number(values.at(-1)));
      throw Object.assign(new Error('locked'), { code: '55P03' });
    }),
};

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
