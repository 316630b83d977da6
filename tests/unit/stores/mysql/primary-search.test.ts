/** What a search for the new primary does with the connections that refuse a write. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { pause } from '../../../../src/base/time/clock.js';
import { PrimarySearch } from '../../../../src/stores/mysql/primary-search.js';
import { useFakeClock } from '../../../support/fake-clock.js';
import { cut, never } from '../../../support/scripted-store.js';

const clock = useFakeClock();
const readOnly = Object.assign(new Error('the server is read-only'), { errno: 1792 });

/**
 * A pool with the idle connections 1 and 2 to the old primary. `ends` tells what has become of them.
 *
 * @param reset what a released connection waits for before it is idle, as in mariadb.
 */
function poolOfTwo(reset?: (threadId: number) => Promise<unknown>) {
  const ends: string[] = [];
  const idle = [1, 2];
  const identities = [{}, {}, {}, {}];
  const lend = (threadId: number | undefined = idle.shift()) => ({
    info: identities[Number(threadId)] ?? null,
    release() {
      ends.push(`${threadId} released`);
      const becomeIdle = () => idle.push(Number(threadId));
      return reset ? reset(Number(threadId)).then(becomeIdle) : becomeIdle();
    },
    destroy: () => ends.push(`${threadId} destroyed`),
  });
  const search = new PrimarySearch({
    getConnection: async () => lend(),
    idleConnections: () => idle.length,
  });
  /** The statement is refused at first, and on `refusals` idle connections. Then `login` answers. */
  const send = (login: () => Promise<unknown>, refusals = 2) =>
    search.send(async (setAside) => {
      if (setAside?.length === refusals) return login();
      setAside?.push(lend());
      throw readOnly;
    });
  return { ends, idle, send };
}

test('refused connections are destroyed once another one accepts the statement', async () => {
  const { ends, send } = poolOfTwo();
  assert.equal(await clock.passing(send(() => pause(200).then(() => 'written'))), 'written');
  assert.deepEqual(ends, ['1 destroyed', '2 destroyed']);
});

for (const error of [readOnly, cut]) {
  test(`refused connections go back to the pool if ${error.message}`, async () => {
    const { ends, send } = poolOfTwo();
    await assert.rejects(
      send(() => Promise.reject(error)),
      error,
    );
    assert.deepEqual(ends, ['1 released', '2 released']);
  });
}

test('refused connections go back to the pool while a login is slow, and are destroyed after it', async () => {
  const { ends, idle, send } = poolOfTwo();
  const answer = send(() => pause(1_000).then(() => idle.push(3)));
  await clock.advance(250);
  assert.deepEqual(ends.splice(0), ['1 released', '2 released']);
  await clock.passing(answer);
  assert.deepEqual(ends, ['1 destroyed', '2 destroyed', '3 released']);
});

test('refused connections are destroyed even if the answer comes during their release', async () => {
  const { ends, send } = poolOfTwo(() => pause(20));
  await clock.passing(send(() => pause(260)));
  await clock.advance(20);
  assert.deepEqual(ends, ['1 released', '2 released', '1 destroyed', '2 destroyed']);
});

test('a release that hangs holds up neither the answer nor the closing of the idle connections', async () => {
  const { ends, send } = poolOfTwo((threadId) => (threadId === 1 ? never : pause(5)));
  let isAnswered = false;
  void send(() => pause(260)).then(() => (isAnswered = true));
  await clock.advance(260);
  assert.ok(isAnswered);
  assert.deepEqual(ends, ['1 released', '2 released', '2 destroyed']);
});

test('a search that succeeds also destroys the connections that the last one gave back', async () => {
  const { ends, send } = poolOfTwo();
  await assert.rejects(send(() => Promise.reject(readOnly)));
  await clock.advance(1_000);
  await clock.passing(send(async () => 'written', 0));
  assert.deepEqual(ends.slice(2), ['1 destroyed', '2 destroyed']);
});
