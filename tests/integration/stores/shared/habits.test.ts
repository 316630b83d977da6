/**
 * What applications do on a client that they share with a store. A store with a clean client is the witness. No habit
 * may give a lock two holders, or repeat a period.
 */
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { after, test } from 'node:test';
import { setImmediate as turn } from 'node:timers/promises';
import { acquire, type LockStore, once, StoreError, tryAcquire } from 'dlock-js';
import { IoredisStore } from 'dlock-js/ioredis';
import { MemcacheStore } from 'dlock-js/memcache';
import { MysqlStore } from 'dlock-js/mysql';
import { openStore } from 'dlock-js/open';
import { PostgresStore, schema } from 'dlock-js/postgres';
import { RedisStore } from 'dlock-js/redis';
import { Redis } from 'ioredis';
import { createPool as createMariadbPool } from 'mariadb';
import { MemcacheClient } from 'memcache-client';
import { createConnection, createPool } from 'mysql2/promise';
import { Client, Pool } from 'pg';
import { createClient } from 'redis';
import { openDatabase } from '../../../support/mysql.js';
import { openSchema } from '../../../support/servers/postgres.js';
import { sharedMemcached, sharedRedis, startMysql } from '../../../support/servers.js';
import { rememberWarnings } from '../../../support/warnings.js';
import { slips, surviveUnexpectedItems } from '../memcache/slips.js';

interface Application {
  readonly store: LockStore;
  /** Sends a command, or on Memcached makes the slip of that name. */
  send(text: string): Promise<unknown>;
  close(): unknown;
}

/** Where it calls `meanwhile`, another part of the application uses the store. */
type Habit = <T>(application: Application, meanwhile: () => Promise<T>) => Promise<T>;

const [redis, memcached, postgres, mysql] = await Promise.all([
  sharedRedis(),
  sharedMemcached(),
  openSchema(),
  startMysql().then(({ url }) => openDatabase(url)),
]);
after(() => Promise.all([postgres, mysql].map((each) => each[Symbol.asyncDispose]())));
await postgres.pool.query(schema());
const warnings = rememberWarnings();
surviveUnexpectedItems();

const sql = (
  client: { query(text: string): Promise<unknown>; end(): unknown },
  store: LockStore,
): Application => ({
  store,
  send: (text) => client.query(text),
  close: () => client.end(),
});

function pgPool(max: number): Application {
  const pool = new Pool({ connectionString: postgres.url, max });
  return sql(pool, new PostgresStore(pool));
}

const clients = {
  async 'node-redis'() {
    const client = await createClient({ url: redis }).connect();
    return {
      store: new RedisStore(client),
      send: (text) => client.sendCommand(text.split(' ')),
      close: () => client.destroy(),
    };
  },
  async ioredis() {
    const client = new Redis(redis);
    await client.ping();
    return {
      store: new IoredisStore(client),
      send: (text) => client.call(...(text.split(' ') as [string])),
      close: () => client.disconnect(),
    };
  },
  async 'memcache-client'() {
    const client = new MemcacheClient({ server: memcached });
    await client.version();
    return {
      store: new MemcacheStore(client),
      send: (slip) =>
        Promise.allSettled([slips[slip]?.(client), client.set('a', 'x'), client.set('b', 'x')]),
      close: () => client.shutdown(),
    };
  },
  'pg pool': async () => pgPool(10),
  'pg pool of one': async () => pgPool(1),
  async 'pg client'() {
    const client = new Client(postgres.url);
    await client.connect();
    return sql(client, new PostgresStore(client));
  },
  async 'mysql2 pool'() {
    const pool = createPool({ uri: mysql.url, connectionLimit: 1 });
    return sql(pool, new MysqlStore(pool));
  },
  async 'mysql2 function'() {
    const connection = await createConnection(mysql.url);
    return sql(connection, new MysqlStore((text, values) => connection.query(text, values)));
  },
  async 'mariadb pool'() {
    const pool = createMariadbPool(`${mysql.url.replace('mysql:', 'mariadb:')}?connectionLimit=1`);
    return sql(pool, new MysqlStore(pool));
  },
  async 'opened MySQL'() {
    const store = await openStore(mysql.url);
    return { store, send: (text) => mysql.pool.query(text), close: () => store.close() };
  },
} satisfies Record<string, () => Promise<Application>>;

const beside =
  (command: string): Habit =>
  ({ send }, meanwhile) => {
    send(command).catch(() => {});
    return meanwhile();
  };
const between =
  (first: string, last: string): Habit =>
  ({ send }, meanwhile) =>
    send(first)
      .then(meanwhile)
      .finally(() => send(last));

/** `fine`: every call succeeds. `avoided`: each store also warns once. A pattern: calls may fail with that message. */
type Row = [habit: string, Habit, (keyof typeof clients)[], 'fine' | 'avoided' | RegExp];
const rolledBack = between('BEGIN', 'ROLLBACK');
const table: Row[] = [
  ['nothing', (_, meanwhile) => meanwhile(), Object.keys(clients) as Row[2], 'fine'],
  ['a lifetime of 1.5', beside('SET a 1 EX 1.5'), ['node-redis', 'ioredis'], 'fine'],
  ['a short BLPOP', beside('BLPOP jobs 0.05'), ['node-redis', 'ioredis'], 'fine'],
  ['WATCH', between('WATCH a', 'UNWATCH'), ['node-redis', 'ioredis'], 'fine'],
  ['valid writes', beside('none'), ['memcache-client'], 'fine'],
  ...Object.keys(slips).map(
    (slip): Row => [slip, beside(slip), ['memcache-client'], /reply to another command/],
  ),
  ['an open transaction', rolledBack, ['pg pool'], 'avoided'],
  [
    'an open transaction',
    rolledBack,
    ['pg pool of one', 'pg client', 'mysql2 pool', 'mariadb pool', 'mysql2 function'],
    /open transaction/,
  ],
  [
    'autocommit off',
    between('SET autocommit = 0', 'ROLLBACK'),
    ['mysql2 pool', 'mariadb pool', 'mysql2 function'],
    /autocommit/,
  ],
  [
    'autocommit off on the server',
    between('SET GLOBAL autocommit = 0', 'SET GLOBAL autocommit = 1'),
    ['opened MySQL'],
    'fine',
  ],
  [
    'autocommit off on the server',
    (_, meanwhile) =>
      mysql.pool
        .query('SET GLOBAL autocommit = 0')
        .then(meanwhile)
        .finally(() => mysql.pool.query('SET GLOBAL autocommit = 1')),
    ['mysql2 pool'],
    /autocommit/,
  ],
];

const take = async (store: LockStore, name: string) =>
  (await tryAcquire(store, name, { ttl: '5m', renew: false })) !== null;
const run = async (store: LockStore, name: string) =>
  (await once(store, name, '2026-11-24', () => {})).ran;

for (const [title, habit, names, expected] of table) {
  for (const client of names) {
    test(`${client}: ${title}`, async (t) => {
      const witness = await clients[client]();
      t.after(witness.close);
      /** Resolves to undefined if the call has failed as the row allows. */
      async function during(call: typeof take, name: string) {
        const application = await clients[client]();
        try {
          return await habit(application, () => call(application.store, name));
        } catch (error) {
          if (!(error instanceof StoreError && expected instanceof RegExp)) throw error;
          assert.match(error.message, expected);
          return undefined;
        } finally {
          await application.close();
        }
      }
      const uncommitted = () => warnings.filter(({ code }) => code === 'DLOCK_UNCOMMITTED');
      for (const call of [take, run]) {
        const [theirs, ours] = [randomUUID(), randomUUID()];
        assert.ok(await call(witness.store, theirs));
        assert.notEqual(
          await during(call, theirs),
          true,
          `${call.name} succeeds after the witness`,
        );
        const first = await during(call, ours);
        assert.notEqual(first, false, `${call.name} is refused without a reason`);
        if (first)
          assert.equal(await call(witness.store, ours), false, 'the witness succeeds, too');
      }
      await turn();
      assert.equal(uncommitted().length, expected === 'avoided' ? 4 : 0);
    });
  }
}

for (const client of ['node-redis', 'ioredis'] as const) {
  test(`${client}: behind an endless BLPOP, the error of a try or a short wait names the cause`, async (t) => {
    const { store, send, close } = await clients[client]();
    t.after(close);
    send('BLPOP jobs 0').catch(() => {});
    const cause = /no answer within \d+ ms; .*blocking command.*connection may be dead/;
    await assert.rejects(tryAcquire(store, 'import'), cause);
    await assert.rejects(acquire(store, 'import', { wait: 100 }), cause);
  });
}

test('the error for a missing table suggests a qualified name, unless it has one', async () => {
  const failures: [LockStore, RegExp][] = [
    [
      new PostgresStore(postgres.pool, { table: 'gone' }),
      /table to SCHEMA\.gone; otherwise create it/,
    ],
    [new PostgresStore(postgres.pool, { table: 'public.gone' }), /search_path; create it/],
    [new MysqlStore(mysql.pool, { table: 'gone' }), /table to DATABASE\.gone; otherwise create it/],
    [new MysqlStore(mysql.pool, { table: 'mysql.gone' }), /mysql\.gone; create it/],
  ];
  for (const [store, message] of failures)
    await assert.rejects(tryAcquire(store, 'import'), { message, refusal: 'table-missing' });
});
