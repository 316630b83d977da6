/** Which errors of MySQL make a MysqlStore repeat a statement. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { MysqlStore } from '../../../../src/stores/mysql/index.js';
import { useFakeClock } from '../../../support/fake-clock.js';

const clock = useFakeClock();

/** Fails with each of these errors in turn, and then grants the lock. */
function storeOver(...errors: unknown[]): MysqlStore {
  return new MysqlStore(async () => {
    if (errors.length > 0) throw errors.shift();
    return { insertId: 10 ** 15, serverStatus: 2 };
  });
}

const serverError = (errno: number) => Object.assign(new Error(`error ${errno}`), { errno });

for (const [errno, what] of [
  [1213, 'a deadlock, also between the nodes of a cluster'],
  [1020, 'a row that changed meanwhile, in MariaDB'],
  [3101, 'a conflict in a Group Replication'],
] as const) {
  test(`after error ${errno}, ${what}, the statement is repeated`, async () => {
    const wrapped = new Error('the builder failed', { cause: serverError(errno) });
    const attempt = await storeOver(serverError(errno), wrapped).acquire('import', 'ours', 1_000);
    assert.deepEqual(attempt, { granted: true, fence: 10 ** 15 });
  });
}

test('any other error is not repeated', async () => {
  await assert.rejects(storeOver(serverError(1021)).acquire('import', 'ours', 1_000), {
    errno: 1021,
  });
});

test("errors that are each other's cause are passed on", async () => {
  const [one, two] = [new Error('one'), new Error('two')];
  one.cause = two;
  two.cause = one;
  await assert.rejects(storeOver(one).acquire('import', 'ours', 1_000), one);
});

/** Sends 100 statements within a second, all of which fail. Returns how many connections of the pool were destroyed. */
async function destroyedBy(error: object): Promise<number> {
  let destroyed = 0;
  let released = 0;
  const connection = {
    query: async () => {
      throw Object.assign(new Error('no'), error);
    },
    release: () => (released += 1),
    destroy: () => (destroyed += 1),
  };
  const pool = { ...connection, execute() {}, end() {}, getConnection: async () => connection };
  const store = new MysqlStore(pool, { timeout: 1 });
  for (let index = 0; index < 100; index++) {
    await clock.passing(assert.rejects(store.extend('import', 'token', 1_000)));
    await clock.advance(10);
  }
  assert.equal(released + destroyed, 100);
  return destroyed;
}

test('a server that answers every statement with an error gets few new connections', async () => {
  const diskFull = await destroyedBy({ errno: 1021, sqlState: 'HY000' });
  assert.ok(diskFull <= 5, `${diskFull} connections`);
});

test('a locked row or a missing table costs the pool no connection', async () => {
  for (const errno of [1205, 3572, 1146])
    assert.equal(await destroyedBy({ errno, sqlState: 'HY000' }), 0);
});

test('connections that are lost or read-only are destroyed at once', async () => {
  assert.equal(await destroyedBy({ code: 'PROTOCOL_CONNECTION_LOST', fatal: true }), 100);
  assert.equal(await destroyedBy({ errno: 1290, sqlState: 'HY000' }), 100);
});

test('once a row is found locked, only probes ask for it until it is free', async () => {
  let isLocked = true;
  const sent: string[] = [];
  const store = new MysqlStore(async (text) => {
    sent.push(/NOWAIT/.test(text) ? 'probe' : 'change');
    if (isLocked) throw serverError(1205);
    return { insertId: 10 ** 15, serverStatus: 2 };
  });
  const extend = () => clock.passing(store.extend('import', 'ours', 1_000));
  for (const _ of ['first', 'second']) await assert.rejects(extend(), { errno: 1205 });
  assert.deepEqual([sent[0], new Set(sent.splice(0).slice(1))], ['change', new Set(['probe'])]);
  isLocked = false;
  for (const _ of ['first', 'second']) assert.equal(await extend(), true);
  assert.deepEqual(sent, ['probe', 'change', 'change']);
});
