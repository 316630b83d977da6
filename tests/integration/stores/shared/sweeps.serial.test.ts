/**
 * What starts the sweep of a table, and how long a process waits for it. Large tables are in `aged.serial.test.ts`.
 * This file runs alone, since the command gives its batch only half a second.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { locked, settled, tryAcquire } from 'dlock-js';
import { openStore } from 'dlock-js/open';
import { eventually } from '../../../../src/testing/fixture.js';
import { type AgedTable, agedTables } from '../../../support/aged-stores.js';
import { dlock } from '../../../support/command.js';
import { startPgBouncer } from '../../../support/servers/pgbouncer.js';

const uses: Record<string, (table: AgedTable) => Promise<unknown>> = {
  'one lock with minHold': (table) => locked(table.create(), 'a', () => {}, { minHold: '1m' }),
  async 'dlock --min-hold'({ url }) {
    const { exitCode } = await dlock(['--min-hold', '1m', 'b', '--', 'true'], { store: url });
    assert.equal(exitCode, 0);
  },
  async 'a store that leaves its lock to expire, and is settled'(table) {
    const store = table.create();
    await tryAcquire(store, 'c', { renew: false });
    await settled(store);
  },
  async 'many stores that each leave a lock to expire, and never close'(table) {
    for (let order = 0; order < 300; order++) {
      await tryAcquire(table.create(), `order ${order}`, { renew: false });
    }
  },
};

async function assertDeletesOneBatch(table: AgedTable, url: string): Promise<void> {
  await table.fill('stale', 20_000);
  const store = await openStore(url, { timeout: '1m' });
  await locked(store, 'd', () => {});
  await store.close();
  assert.equal(await table.count('stale'), 19_000);
}

for (const [kind, open] of Object.entries(agedTables)) {
  test(kind, async (t) => {
    await using table = await open();
    await table.fill('young', 500);
    for (const [use, run] of Object.entries(uses)) {
      await t.test(`a small table loses all its stale rows after ${use}`, async () => {
        const young = await table.count('young');
        await table.fill('stale', 3);
        await run(table);
        await eventually('they are gone', async () => (await table.count('stale')) === 0);
        assert.ok((await table.count('young')) > young);
      });
    }
    await t.test('close waits for one batch', () => assertDeletesOneBatch(table, table.url));
  });
}

test('PostgreSQL: a sweep works behind PgBouncer', async () => {
  await using table = await agedTables.PostgreSQL();
  await using pooler = await startPgBouncer(Number(new URL(table.url).port));
  await assertDeletesOneBatch(table, pooler.url);
});
