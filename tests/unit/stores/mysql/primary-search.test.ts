/** What a search for the new primary does with the connections that refuse a write. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { pause } from '../../../../src/base/time/clock.js';
import { searchingForPrimary } from '../../../../src/stores/mysql/primary-search.js';
import { useFakeClock } from '../../../support/fake-clock.js';
import { cut } from '../../../support/scripted-store.js';

const clock = useFakeClock();
const readOnly = Object.assign(new Error('the server is read-only'), { errno: 1792 });

/** The first request and the two idle connections are refused. `login` answers on the new connection. */
function searchWith(login: () => Promise<unknown>) {
  const ends: string[] = [];
  const connection = {
    release: () => ends.push('released'),
    destroy: () => ends.push('destroyed'),
  };
  let tries = 0;
  const query = searchingForPrimary(
    async (_sql, _values, setAside) => {
      if (++tries > 3) return login();
      setAside?.push(connection);
      throw readOnly;
    },
    () => 2,
  );
  return { ends, answer: Promise.resolve(query('UPDATE', [])) };
}

test('refused connections are destroyed once another one accepts the statement', async () => {
  const { ends, answer } = searchWith(() => pause(200).then(() => 'written'));
  assert.equal(await clock.passing(answer), 'written');
  assert.deepEqual(ends, ['destroyed', 'destroyed']);
});

for (const error of [readOnly, cut]) {
  test(`refused connections go back to the pool if ${error.message}`, async () => {
    const { ends, answer } = searchWith(() => Promise.reject(error));
    await assert.rejects(answer, error);
    assert.deepEqual(ends, ['released', 'released']);
  });
}

test('refused connections go back to the pool while a login is slow, and are then left alone', async () => {
  const { ends, answer } = searchWith(() => pause(1_000));
  await clock.advance(250);
  assert.deepEqual(ends, ['released', 'released']);
  await clock.passing(answer);
  assert.deepEqual(ends, ['released', 'released']);
});
