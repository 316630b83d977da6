/** A request that waits for a row which a transaction has locked does not hold up the other locks of its store. */

import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { acquire, type LockStore, once, type Query, settled, tryAcquire } from 'dlock-js';
import { MysqlStore } from 'dlock-js/mysql';
import { PostgresStore, schema } from 'dlock-js/postgres';
import { Pool } from 'pg';
import { periodLock } from '../../../../src/base/arguments/names.js';
import { Claim } from '../../../../src/claim/claim.js';
import { lockOf } from '../../../../src/session/session.js';
import { eventually } from '../../../../src/testing/fixture.js';
import { openDatabase } from '../../../support/mysql.js';
import { never } from '../../../support/scripted-store.js';
import { openSchema } from '../../../support/servers/postgres.js';

interface Database extends AsyncDisposable {
  /** A store on a pool of its own. */
  storeWith(connections: number, timeout: string): LockStore;
  /** Sends statements on one connection. */
  readonly query: Query;
}

const databases: Record<string, () => Promise<Database>> = {
  async PostgreSQL() {
    const own = await openSchema();
    await own.pool.query(schema());
    const client = await own.pool.connect();
    const pools: Pool[] = [];
    return {
      storeWith(max, timeout) {
        const pool = new Pool({ connectionString: own.url, max });
        pools.push(pool);
        return new PostgresStore(pool, { timeout });
      },
      query: (text, values) => client.query(text, values),
      async [Symbol.asyncDispose]() {
        client.release(true);
        await Promise.all(pools.map((pool) => pool.end()));
        await own[Symbol.asyncDispose]();
      },
    };
  },
  async MySQL() {
    const own = await openDatabase();
    const connection = await own.pool.getConnection();
    return {
      storeWith: (connectionLimit, timeout) =>
        new MysqlStore(own.connect({ connectionLimit }), { timeout }),
      query: (text, values) => connection.query(text, values),
      async [Symbol.asyncDispose]() {
        connection.destroy();
        await own[Symbol.asyncDispose]();
      },
    };
  },
};

/** Starts a run for each name, which hangs in its transaction after `recordIn`, and has released its lock. */
async function hangInTransaction({ storeWith, query }: Database, names: string[]): Promise<void> {
  const store = storeWith(2, '1m');
  await query('BEGIN', []);
  const hang = (name: string) =>
    new Promise((resolve, reject) => {
      const running = once(
        store,
        name,
        '2026-11-24',
        async (lease, run) => {
          await run.recordIn(query);
          resolve(lease.release());
          return never;
        },
        { ttl: '1m' },
      );
      running.catch(reject);
    });
  await Promise.all(names.map(hang));
}

describe('while a transaction has locked the rows of periods', { concurrency: true }, () => {
  for (const [kind, open] of Object.entries(databases)) {
    for (const connections of [1, 2]) {
      test(`${kind}, a pool of ${connections}: other locks are taken, renewed and released`, {
        timeout: 45_000,
      }, async () => {
        await using database = await open();
        const names = ['import', 'export', 'report'];
        await hangInTransaction(database, names);
        const store = database.storeWith(connections, '5m');
        let ended = 0;
        const runs = names.map((name) =>
          once(store, name, '2026-11-24', () => name, { ttl: '1m' }).finally(() => ended++),
        );
        await eventually('a request waits', () => /transaction/.test(store.obstacle ?? ''));
        for (const name of ['a', 'b', 'c']) {
          const lease = await tryAcquire(store, name);
          await lease?.extend();
          assert.equal(await lease?.release(), true);
        }
        assert.equal(ended, 0);
        await database.query('COMMIT', []);
        for (const run of runs) assert.deepEqual(await run, { ran: false, reason: 'done' });
      });
    }

    test(`${kind}: other locks work while the releases of several abandoned claims hang`, {
      timeout: 45_000,
    }, async (t) => {
      await using database = await open();
      await hangInTransaction(database, ['import']);
      const store = database.storeWith(2, '5m');
      const releases = t.mock.method(store, 'release').mock;
      const lock = lockOf(store, periodLock('import', '2026-11-24'));
      const terms = { ttl: 1_000, timeout: 300_000, limit: 1 };
      for (let count = 0; count < 2; count++) Claim.heir(lock, terms, 1_000).abandon();
      await eventually('both are sent', () => releases.callCount() === 2);
      assert.equal(await (await acquire(store, 'other')).release(), true);
      await database.query('ROLLBACK', []);
      await settled(store);
    });

    test(`${kind}: once fails and names the cause, and other locks work afterwards`, async () => {
      await using database = await open();
      await hangInTransaction(database, ['import']);
      const store = database.storeWith(2, '4s');
      await assert.rejects(
        once(store, 'import', '2026-11-24', () => {}),
        /^StoreError: .*period "2026-11-24".* an open transaction has locked/,
      );
      for (const name of ['a', 'b', 'c']) await (await acquire(store, name)).release();
    });
  }
});
