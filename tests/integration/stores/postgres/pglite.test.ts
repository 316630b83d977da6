/** PostgresStore with PGlite, a PostgreSQL in this process, and with clients that are mocks. */
import assert from 'node:assert/strict';
import { after, describe, test } from 'node:test';
import { PGlite } from '@electric-sql/pglite';
import { tryAcquire } from 'dlock-js';
import { PostgresStore, schema } from 'dlock-js/postgres';
import { RedisStore } from 'dlock-js/redis';
import createKnex from 'knex';
import { Client, Pool } from 'pg';
import { createClient } from 'redis';
import { eventually } from '../../../../src/testing/fixture.js';
import { testStore } from '../../../../src/testing/index.js';

const database = await PGlite.create();
after(() => database.close());
await database.query(schema());

const slow = 'PGlite blocks the event loop of this process, and so delays its timers';

testStore({
  name: 'PostgresStore, PGlite',
  skip: {
    'a lock that is not renewed expires after its ttl, and no earlier': slow,
    'a waiter gets the lock soon after it expires': slow,
    'a repeated acquire by the holder does not shorten the lease, which still expires': slow,
  },
  cases: 'essential',
  queue: true,
  sharing: true,
  create: () => ({ store: new PostgresStore(database), other: new PostgresStore(database) }),
});

test('the store refuses a grant within an open transaction, but not between two calls of transaction()', async () => {
  const transaction = () => database.transaction((each) => each.query('SELECT 1'));
  const take = (name: string, allowTransaction = false) =>
    new PostgresStore(database, { allowTransaction }).acquire(name, 'ours', 1_000);
  await Promise.all([transaction(), take('between'), transaction()]);
  await database.query('BEGIN');
  await using _end = { [Symbol.asyncDispose]: async () => void (await database.query('ROLLBACK')) };
  await assert.rejects(take('within'), /open transaction/);
  assert.equal((await take('allowed', true)).granted, true);
});

/** Answers the confirmation of a grant, and returns `rows` for all other statements. */
const answering = (text: string, rows: unknown[]) =>
  text.includes('txid_status') ? [{ status: 'committed' }] : rows;

describe('the client of a PostgresStore', () => {
  const wrong: Record<string, unknown> = {
    'a URL': 'postgres://127.0.0.1',
    'an object that only has `query`': { query: () => {} },
    'a client of redis': createClient(),
    'an instance of Knex': createKnex({ client: 'pg' }),
  };
  for (const [what, client] of Object.entries(wrong)) {
    test(`must not be ${what}: the TypeError lists the supported clients`, () => {
      assert.throws(() => new PostgresStore(client as never), {
        name: 'TypeError',
        message: /PostgresStore needs a client of pg, postgres or PGlite, or a function/,
      });
    });
  }

  test('is refused by other stores, which name PostgresStore', () => {
    const message = /RedisStore needs .* not a client of pg, which PostgresStore takes/;
    for (const client of [new Pool(), new Client()]) {
      assert.throws(() => new RedisStore(client as never), { name: 'TypeError', message });
    }
  });

  test('tells whether it is connected, if it is a Client of pg', () => {
    assert.equal(new PostgresStore(new Client()).connected, false);
    assert.equal(new PostgresStore(new Pool()).connected, undefined);
  });

  test('names the version that it needs, if it is a pool of pg 7', () => {
    const old = Object.assign(new Pool(), { options: { max: 10 } });
    assert.match(`${new PostgresStore(old).obstacle}`, /needs pg 8/);
    assert.equal(new PostgresStore(new Pool()).obstacle, undefined);
  });

  test('may be a function with methods, such as that of Neon', async () => {
    const rows = [{ token: 't', fence: 42, life: 1_000 }];
    const sql = Object.assign(async (text: string) => answering(text, rows), {
      query() {},
      unsafe() {},
      transaction() {},
    });
    const attempt = await new PostgresStore(sql).acquire('a', 't', 1_000);
    assert.deepEqual(attempt, { granted: true, fence: 42 });
  });

  test('must return rows: the error says so', async () => {
    const store = new PostgresStore(async () => ({ result: [] }) as never);
    await assert.rejects(store.acquire('a', 't', 1_000), {
      message:
        /^the query returned no rows but an object with "result": it must resolve to the rows/,
    });
  });

  test('causes an error if it returns unexpected results, neither a grant nor a refusal', async () => {
    for (const answer of [undefined, 1, {}, [1], [], [{}], [{ token: 't', fence: 'x', life: 1 }]]) {
      const store = new PostgresStore(async (text) => answering(text, answer as never));
      await assert.rejects(store.acquire('a', 't', 1_000), TypeError, JSON.stringify(answer));
      await assert.rejects(store.extend('a', 't', 1_000), TypeError, JSON.stringify(answer));
    }
  });

  test('in a transaction is refused each time, although the clock of PGlite is coarse', async () => {
    const store = new PostgresStore((text, values) => database.query(text, values));
    for (let round = 0; round < 30; round++) {
      await database.exec('BEGIN');
      const refused = assert.rejects(store.acquire('a', 't', 1_000), /open transaction/);
      await refused.finally(() => database.exec('ROLLBACK'));
    }
  });

  test('may wrap serialization failures and deadlocks: the store still repeats the statement', async () => {
    const row = { token: 't', fence: '42', life: '1000' };
    for (const error of [
      { code: '40001' },
      { code: 'P2010', meta: { code: '40P01' } },
      { cause: { code: '40001' } },
    ]) {
      let failures = 3;
      const store = new PostgresStore(async (text, values) => {
        if (values.length > 0 && failures-- > 0) throw Object.assign(new Error('undone'), error);
        return answering(text, [row]);
      });
      assert.deepEqual(await store.acquire('a', 't', 1_000), { granted: true, fence: 42 });
    }
    const rollBack = async (_text: string, values: string[]) => {
      if (values.length === 0) return [];
      throw Object.assign(new Error('undone'), { code: '40001' });
    };
    const hopeless = new PostgresStore(rollBack, { timeout: 2_000 });
    await assert.rejects(hopeless.acquire('a', 't', 1_000), /undone/);
    assert.match(`${hopeless.obstacle}`, /keeps rolling statements back/);
  });
});

for (const table of ['Locks', 'order', 'app.Locks', '_1']) {
  test(`with the table name ${table}, watchers are notified, and the store stops listening after them`, async () => {
    await database.exec('CREATE SCHEMA IF NOT EXISTS app');
    await database.query(schema(table));
    const store = new PostgresStore(database, { table });
    assert.equal((await store.acquire('import', 'ours', 60_000)).granted, true);
    let wakes = 0;
    const watch = await store.watch('import', () => {
      wakes += 1;
    });
    assert.equal(await store.release('import', 'ours'), true);
    await eventually('it is woken', () => wakes > 0);
    await watch[Symbol.asyncDispose]();
    await eventually('nothing listens', async () => {
      const { rows } = await database.query('SELECT pg_listening_channels()');
      return rows.length === 0;
    });
  });
}

test('a table that is larger than a sample is swept, whatever its name', async () => {
  const table = 'Old-app$1.order';
  await database.query('CREATE SCHEMA "Old-app$1"');
  await database.query(schema(table));
  await database.query(`INSERT INTO "Old-app$1"."order" (key, name)
    SELECT sha256(int4send(i)), 'stale' FROM generate_series(1, 20000) AS i`);
  const store = new PostgresStore(database, { table });
  await store.release('import', 'nobody');
  await store.settled();
  const { rows } = await database.query('SELECT count(*) FROM "Old-app$1"."order"');
  assert.deepEqual(rows, [{ count: 19_000 }]);
});

test('with ifNotExists, a migration can run again, also in a schema whose name has a hyphen', async () => {
  const table = 'my-app$1.locks';
  await database.query('CREATE SCHEMA "my-app$1"');
  await database.query(schema({ table, ifNotExists: true }));
  const inSchema = new PostgresStore(database, { table });
  await using lease = await tryAcquire(inSchema, 'import');
  await database.query(schema({ table, ifNotExists: true }));
  assert.equal(await lease?.release(), true);
  await assert.rejects(database.query(schema({ table })), /already exists/);
  assert.throws(() => schema({ ifNotExist: true } as never), /Unknown option "ifNotExist"/);
  assert.throws(() => schema({ ifNotExists: 'no' } as never), /ifNotExists .* a boolean/);
});

test('invalid options of PostgresStore and schema() are refused', () => {
  const options = [
    { table: 'a"b' },
    { table: 'a.b.c' },
    { table: '' },
    { table: 1 },
    { tables: 'x' },
    { prefix: '\0' },
  ];
  for (const each of options) {
    assert.throws(() => new PostgresStore(database, each as never), /PostgresStore/);
  }
  assert.throws(() => schema('a; DROP TABLE b'), RangeError);
  assert.match(schema('app.Locks'), /^CREATE TABLE "app"\."Locks" \(/);
});
