/** What a MysqlStore keeps of the places that it removes from its table. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { MysqlStore } from '../../../../src/stores/mysql/index.js';
import { settled, useFakeClock } from '../../../support/fake-clock.js';
import { collectGarbage } from '../../../support/gc.js';

const clock = useFakeClock();
const [held, fence, now] = [100, 10 ** 15, 10 ** 15];
/** Autocommit is on, and no transaction is open. */
const serverStatus = 2;

test('the results of removals in the background are not kept', async () => {
  const errors: WeakRef<Error>[] = [];
  const store = new MysqlStore(async (text) => {
    if (text.includes('CONCAT_WS')) return [{ seen: `${now} ${now + 1_000} ${fence} 0 0 1 0` }];
    if (text.startsWith('SELECT')) return [];
    if (!text.includes('DELETE')) return { insertId: held, serverStatus };
    const error = new Error('the server has gone away');
    errors.push(new WeakRef(error));
    throw error;
  });
  for (const token of ['one', 'two', 'three']) {
    const attempt = await store.acquire('import', token, 1_000, 2_000);
    assert.deepEqual(attempt, { granted: true, fence });
  }
  await store.settled();
  for (let round = 0; round < 8; round++) {
    await settled();
    collectGarbage();
  }
  assert.deepEqual(
    errors.map((error) => error.deref()),
    [undefined, undefined, undefined],
  );
});

test('a release waits until the place of the holder is removed, but no longer than a reservation lasts', async () => {
  let remove = (_answer: object) => {};
  const store = new MysqlStore(async (text) => {
    if (text.includes('CONCAT_WS')) return [{ seen: `${now} ${now + 1_000} ${fence} 0 0 1 0` }];
    if (text.includes('DELETE'))
      return new Promise((resolve) => {
        remove = resolve;
      });
    return text.startsWith('SELECT')
      ? []
      : { insertId: text.includes('INSERT INTO') ? held : fence, serverStatus };
  });
  for (const end of [() => remove({}), () => clock.advance(200)]) {
    await store.acquire('import', 'one', 1_000, 2_000);
    const released = store.release('import', 'one');
    await clock.advance(400);
    assert.equal(await Promise.race([released, 'pending']), 'pending');
    await end();
    assert.equal(await released, true);
  }
});

test('a waiting token is forgotten even if its release fails', async () => {
  let isDown = false;
  const sent: string[] = [];
  const store = new MysqlStore(async (text) => {
    if (isDown) throw new Error('the server has gone away');
    sent.push(text);
    return text.startsWith('SELECT')
      ? [{ seen: `${now} ${now + 1_000_001} 0 1 1 1 0` }]
      : { insertId: held, serverStatus };
  });
  assert.equal((await store.acquire('import', 'one', 1_000, 2_000)).granted, false);
  isDown = true;
  await assert.rejects(store.release('import', 'one'));
  isDown = false;
  sent.length = 0;
  await store.acquire('import', 'one', 1_000);
  assert.match(sent.join(), /INSERT/, 'it asks like a new token, and not by its place');
});
