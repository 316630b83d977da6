/** How many connections an opened store has to PostgreSQL and MySQL. */
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { after, describe, type TestContext, test } from 'node:test';
import { acquire, type LockStore, locked } from 'dlock-js';
import { type OpenStoreOptions, openStore } from 'dlock-js/open';
import { internalsOf } from '../../../src/base/internals.js';
import { eventually } from '../../../src/testing/fixture.js';
import { openDatabase } from '../../support/mysql.js';
import { passOnAfter, startProxy } from '../../support/proxy/proxy.js';
import { openSchema } from '../../support/servers/postgres.js';

const [postgres, mysql] = await Promise.all([openSchema(), openDatabase()]);
after(() => Promise.all([postgres, mysql].map((each) => each[Symbol.asyncDispose]())));

/** Each creates a user who may have only so many connections. */
const databases = {
  PostgreSQL: {
    url: postgres.url.replace('+', '%20'),
    createUser: (name: string, limit: number) =>
      postgres.pool.query(
        `CREATE ROLE ${name} LOGIN CONNECTION LIMIT ${limit} IN ROLE pg_read_all_data, pg_write_all_data`,
      ),
  },
  MySQL: {
    url: mysql.url,
    async createUser(name: string, limit: number) {
      await mysql.pool.query(`CREATE USER ${name} WITH MAX_USER_CONNECTIONS ${limit}`);
      await mysql.pool.query(`GRANT ALL ON *.* TO ${name}`);
    },
  },
};

/** Opens a store whose server is 10 ms away, and counts its connections. */
async function counted(t: TestContext, direct: string, options?: OpenStoreOptions) {
  const url = new URL(direct);
  const count = { open: 0, most: 0, ever: 0 };
  const proxy = await startProxy(Number(url.port), (link) => {
    count.ever++;
    count.most = Math.max(count.most, ++count.open);
    link.client.once('close', () => count.open--);
    passOnAfter(10)(link);
  });
  const store = await openStore(direct.replace(`:${url.port}`, `:${proxy.port}`), {
    timeout: '1m',
    ...options,
  });
  t.after(() => store.close().then(() => proxy[Symbol.asyncDispose]()));
  return { store, count };
}

/** Callers take one lock after the other, enough of them to fill ten batches. Rejects if any request fails. */
async function loadUntil(store: LockStore, isOver: () => boolean): Promise<void> {
  const end = performance.now() + 60_000;
  const caller = async () => {
    while (!isOver() && performance.now() < end) {
      const lease = await acquire(store, randomUUID());
      assert.equal(await lease.release(), true);
    }
  };
  const length = 10 * (internalsOf(store).mostTogether?.batchSize ?? 3);
  await Promise.all(Array.from({ length }, caller));
}

const works = (store: LockStore) => () =>
  locked(store, 'job', () => {}).then(
    ({ ran }) => ran,
    () => false,
  );

test('MySQL: a store gets the privileges that its user is granted later', async () => {
  const user = `user_${randomUUID().slice(0, 8)}`;
  await mysql.pool.query(`CREATE USER ${user}`);
  await mysql.pool.query(`GRANT SELECT ON *.* TO ${user}`);
  await using store = await openStore(mysql.url.replace(/\/\/[^@]*@/, `//${user}@`));
  await assert.rejects(acquire(store, 'job'), /denied/);
  await mysql.pool.query(`GRANT ALL ON *.* TO ${user}`);
  await eventually('it works', works(store));
});

test('PostgreSQL: a store goes on after the type of a column has changed', async () => {
  await using store = await openStore(`${databases.PostgreSQL.url}&table=altered`);
  await eventually('it works', works(store));
  await postgres.pool.query('ALTER TABLE altered ALTER token TYPE varchar(500)');
  await eventually('it works again', works(store));
});

describe('the pool', { concurrency: true }, () => {
  for (const [name, { url, createUser }] of Object.entries(databases)) {
    test(`${name}: grows under load up to its limit, and shrinks afterwards`, async (t) => {
      const { store, count } = await counted(t, url, { maxConnections: 5 });
      await loadUntil(store, () => count.open >= 5);
      let locks = 0;
      await loadUntil(store, () => locks++ > 60);
      assert.equal(count.most, 5);
      await eventually('it shrinks', () => count.open <= 2, 60_000);
    });

    for (const limit of [1, 3]) {
      test(`${name}: no request fails if the server allows only ${limit}`, async (t) => {
        await using creator = await openStore(url, { timeout: '1m' });
        await creator.release('the table exists', 'nobody');
        const user = `user_${randomUUID().slice(0, 8)}`;
        await createUser(user, limit);
        const { store, count } = await counted(t, url.replace(/\/\/[^@]*@/, `//${user}@`));
        await loadUntil(store, () => count.ever > limit && count.open <= limit);
        let locks = 0;
        await loadUntil(store, () => locks++ > 30);
        assert.ok(count.ever > limit, 'the server has refused a connection');
      });
    }
  }
});
