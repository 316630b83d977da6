/** A program that forgets an await, and closes its store at the end of the same block. */
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { test } from 'node:test';
import { acquire, acquireAll, type LockStore, tryAcquire } from 'dlock-js';
import { openStore } from 'dlock-js/open';
import { QuorumStore } from 'dlock-js/quorum';
import { sharedPostgres } from '../../support/servers/postgres.js';
import { sharedRedis } from '../../support/servers.js';

const mistakes: Record<string, (store: LockStore, name: string) => Promise<void>> = {
  async 'before using'(store, name) {
    // @ts-expect-error
    using _ = await acquire(store, name);
  },
  async 'before using, with several locks'(store, name) {
    // @ts-expect-error
    using _ = await acquireAll(store, [name, `${name} 2`]);
  },
  'before the call': (store, name) =>
    assert.rejects(async () => {
      // @ts-expect-error
      await using _ = tryAcquire(store, name);
    }, /an await is missing/),
};

const stores = {
  Redis: async () => openStore(await sharedRedis()),
  PostgreSQL: async () => openStore(await sharedPostgres()),
  'a quorum of both': async () =>
    new QuorumStore([
      await openStore(await sharedRedis()),
      await openStore(await sharedPostgres()),
    ]),
};

for (const [kind, open] of Object.entries(stores)) {
  for (const [where, mistake] of Object.entries(mistakes)) {
    test(`on ${kind}, a missing await ${where} leaves no lock taken`, async () => {
      const name = randomUUID();
      {
        await using store = await open();
        // With an open connection, the attempt leaves before the store is closed.
        await (await acquire(store, name)).release();
        await mistake(store, name);
      }
      await using other = await open();
      await using lease = await tryAcquire(other, name);
      assert.ok(lease);
    });
  }
}
