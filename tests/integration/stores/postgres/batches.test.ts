/** The requests of one tick share a statement, and the trouble of one lock does not spread to the others. */
import assert from 'node:assert/strict';
import { AsyncLocalStorage } from 'node:async_hooks';
import { randomUUID } from 'node:crypto';
import { after, describe, type TestContext, test } from 'node:test';
import { acquire, acquireAll, type Lease, type LockStore, settled, tryAcquire } from 'dlock-js';
import { openStore } from 'dlock-js/open';
import { PostgresStore, schema } from 'dlock-js/postgres';
import { Client, Pool, type PoolConfig } from 'pg';
import postgres from 'postgres';
import postgres4 from 'postgres4';
import { Keys } from '../../../../src/stores/postgres/keys.js';
import { eventually } from '../../../../src/testing/fixture.js';
import { startCountingProxy } from '../../../support/proxy/counting.js';
import { postgres as framing } from '../../../support/proxy/databases.js';
import { startProxy } from '../../../support/proxy/proxy.js';
import { startPostgres } from '../../../support/servers/postgres.js';

const server = await startPostgres();
const proxy = await startCountingProxy(server.port, framing);
const countedUrl = `postgres://postgres@127.0.0.1:${proxy.port}/postgres`;
const admin = new Pool({ connectionString: server.url });
await admin.query(schema());
after(async () => {
  await admin.end();
  await proxy[Symbol.asyncDispose]();
  await server.stop();
});

const options = { timeout: 30_000 };

function newNames(length: number): string[] {
  const prefix = randomUUID();
  return Array.from({ length }, (_, index) => `${prefix} ${index}`);
}

function poolOfTwo(t: TestContext, connectionString = countedUrl, more?: PoolConfig): Pool {
  const pool = new Pool({ connectionString, max: 2, ...more });
  t.after(() => pool.end());
  return pool;
}

function sqlOfTwo(t: TestContext, create = postgres, url = countedUrl) {
  const sql = create(url, { max: 2, transform: create.camel });
  t.after(() => sql.end());
  return sql;
}

async function tryEach(store: LockStore, names: string[], limit = 1): Promise<Lease[]> {
  const leases = await Promise.all(names.map((name) => tryAcquire(store, name, { limit })));
  return leases.filter((lease) => lease !== null);
}

async function releaseEach(leases: Lease[]): Promise<void> {
  assert.ok(!(await Promise.all(leases.map((lease) => lease.release()))).includes(false));
}

/** Resolves to the result of `work`, and fails if that has taken more than `max` requests to the server. */
async function inRequests<T>(max: number, work: () => Promise<T>): Promise<T> {
  const before = proxy.commands;
  const result = await work();
  assert.ok(proxy.commands - before <= max, `${proxy.commands - before} requests`);
  return result;
}

/** Runs a statement in a transaction, which stays open until the test ends. */
async function inOpenTransaction(t: TestContext, text: string, values: unknown[]) {
  const client = await admin.connect();
  t.after(() => client.release(true));
  await client.query('BEGIN');
  await client.query(text, values);
  return client;
}

const keyOf = (name: string) => Buffer.from(new Keys('dlock:').of(name).key, 'hex');
const lockRows = (t: TestContext, names: string[]) =>
  inOpenTransaction(t, 'SELECT FROM dlock_locks WHERE key = ANY ($1) FOR UPDATE', [
    names.map(keyOf),
  ]);

const isOneWaiting = async () =>
  (await admin.query('SELECT FROM pg_locks WHERE NOT granted')).rowCount === 1;

const clients: Record<string, (t: TestContext) => LockStore | Promise<LockStore>> = {
  'a pool of pg': (t) => new PostgresStore(poolOfTwo(t), options),
  'postgres.js 3': (t) => new PostgresStore(sqlOfTwo(t), options),
  'postgres.js 4': (t) => new PostgresStore(sqlOfTwo(t, postgres4 as never), options),
  async openStore(t) {
    const store = await openStore(countedUrl, { ...options, maxConnections: 2 });
    t.after(() => store.close());
    return store;
  },
};

for (const [title, create] of Object.entries(clients)) {
  // The limits allow for the login of a second connection, and for the confirmation of a commit.
  describe(`through ${title}`, () => {
    const connect = async (t: TestContext) => {
      const store = await create(t);
      await releaseEach(await tryEach(store, newNames(1)));
      await settled(store);
      return store;
    };

    test('100 locks are taken, refused, extended and released in a few requests', async (t) => {
      const [store, rival, names] = [await connect(t), await connect(t), newNames(100)];
      const leases = await inRequests(10, () => tryEach(store, names));
      assert.equal(leases.length, 100);
      assert.deepEqual(await inRequests(10, () => tryEach(rival, names)), []);
      await inRequests(10, () => Promise.all(leases.map((lease) => lease.extend())));
      await inRequests(10, () => releaseEach(leases));
      const next = await tryEach(rival, names);
      assert.ok(leases.every(({ fence }, index) => Number(next[index]?.fence) > Number(fence)));
      await releaseEach(next);
    });

    test('acquireAll takes 100 locks in a few requests', async (t) => {
      const store = await connect(t);
      await using leases = await inRequests(10, () => acquireAll(store, newNames(100)));
      assert.ok(leases.held);
    });

    test('100 readers of one lock take, extend and release it in a few requests', async (t) => {
      const [store, name] = [await connect(t), randomUUID()];
      const read = () => acquire(store, name, { limit: Infinity });
      const leases = await inRequests(10, () => Promise.all(Array.from({ length: 100 }, read)));
      assert.equal(new Set(leases.map(({ fence }) => fence)).size, 100);
      await inRequests(10, () => Promise.all(leases.map((lease) => lease.extend())));
      assert.equal(await tryAcquire(store, name), null);
      await inRequests(10, () => releaseEach(leases));
      await using writer = await tryAcquire(store, name);
      assert.ok(leases.every(({ fence }) => Number(writer?.fence) > Number(fence)));
    });

    test('a lock that the table rejects fails alone', async (t) => {
      const [store, names] = [await connect(t), newNames(30)];
      await admin.query(`ALTER TABLE dlock_locks ADD CHECK (name <> 'dlock:${names[7]}')`);
      const outcomes = await Promise.allSettled(names.map((name) => store.acquire(name, 'a', 1)));
      const failed = outcomes.flatMap((each, index) => (each.status === 'rejected' ? index : []));
      assert.deepEqual(failed, [7]);
    });
  });
}

test('100 new semaphores are taken in a few requests', async (t) => {
  const store = new PostgresStore(poolOfTwo(t), options);
  const leases = await inRequests(10, () => tryEach(store, newNames(100), 3));
  assert.equal(leases.length, 100);
  await inRequests(10, () => releaseEach(leases));
});

describe('the other locks of a batch go on', () => {
  const troubles = {
    async 'rows that a transaction has locked'(t: TestContext, store: LockStore, names: string[]) {
      await releaseEach(await tryEach(store, names));
      return lockRows(t, names);
    },
    'rows that a transaction is inserting': (t: TestContext, _store: LockStore, names: string[]) =>
      inOpenTransaction(t, `INSERT INTO dlock_locks SELECT unnest($1::bytea[]), 'inserted'`, [
        names.map(keyOf),
      ]),
  };
  for (const [title, block] of Object.entries(troubles)) {
    for (const limit of [1, 2]) {
      test(`with a limit of ${limit}, beside ${title}`, async (t) => {
        const store = new PostgresStore(poolOfTwo(t), options);
        const blocked = newNames(3);
        const transaction = await block(t, store, blocked);
        const waiting = tryEach(store, blocked, limit);
        const leases = await tryEach(store, newNames(50), limit);
        await transaction.query('COMMIT');
        leases.push(...(await waiting));
        assert.equal(leases.length, 53);
        await releaseEach(leases);
      });
    }
  }

  test('when they are renewed and released beside locked rows', async (t) => {
    const [store, names] = [new PostgresStore(poolOfTwo(t), options), newNames(50)];
    const leases = await tryEach(store, names);
    const transaction = await lockRows(t, names.slice(0, 10));
    const extensions = leases.map((lease) => lease.extend());
    const extended = Promise.allSettled(extensions);
    await Promise.all(extensions.slice(10));
    const releases = leases.map((lease) => lease.release());
    assert.ok(!(await Promise.all(releases.slice(10))).includes(false));
    await transaction.query('COMMIT');
    await extended;
    assert.ok(!(await Promise.all(releases)).includes(false));
  });

  for (const [title, names] of [
    ['two locks', newNames(2)],
    ['two readers', Array(2).fill(randomUUID())],
  ] as const) {
    test(`while the releases of ${title} wait for their rows, on the only connection`, async (t) => {
      const store = new PostgresStore(poolOfTwo(t, countedUrl, { max: 1 }), options);
      const leases = await tryEach(store, names, 2);
      await using other = await acquire(store, randomUUID());
      const transaction = await lockRows(t, names);
      const released = releaseEach(leases);
      await eventually('the batch waits for its rows', isOneWaiting);
      await other.extend();
      await transaction.query('COMMIT');
      await released;
    });
  }

  test('as a batch, once the transaction that made it skip them has ended', async (t) => {
    const [store, names] = [new PostgresStore(poolOfTwo(t), options), newNames(100)];
    await releaseEach(await tryEach(store, names));
    const transaction = await lockRows(t, names);
    const leases = await inRequests(10, async () => {
      const waiting = tryEach(store, names);
      await eventually('the batch waits for its rows', isOneWaiting);
      await transaction.query('COMMIT');
      return waiting;
    });
    assert.equal(leases.length, 100);
    await releaseEach(leases);
  });
});

test('the grants for callers that have left are released in batches', async (t) => {
  const [store, names] = [new PostgresStore(poolOfTwo(t), options), newNames(100)];
  const leaving = new AbortController();
  await inRequests(30, async () => {
    const tries = names.map((name) => tryAcquire(store, name, { signal: leaving.signal }));
    leaving.abort();
    await Promise.allSettled(tries);
    await settled(store);
  });
  const { rows } = await admin.query('SELECT token FROM dlock_locks WHERE key = ANY ($1)', [
    names.map(keyOf),
  ]);
  assert.deepEqual(rows, Array(100).fill({ token: '' }));
});

test("requests that arrive one by one wait as batches, and not in the pool's queue", async (t) => {
  const pool = poolOfTwo(t);
  const store = new PostgresStore(pool, options);
  const leases = [
    ...(await tryEach(store, newNames(25))),
    ...(await tryEach(store, newNames(25), 2)),
  ];
  const taken = [await pool.connect(), await pool.connect()];
  const releases = [];
  for (const lease of leases) {
    releases.push(lease.release());
    await new Promise(setImmediate);
  }
  const { waitingCount } = pool;
  for (const client of taken) client.release();
  assert.ok(waitingCount < 10, `${waitingCount} statements wait in the pool`);
  assert.ok(!(await Promise.all(releases)).includes(false));
});

test('the grants of a batch in a leaked transaction do not count', async (t) => {
  const sql = postgres(server.url, { max: 1 });
  t.after(() => sql.end());
  const store = new PostgresStore(sql, options);
  await sql`BEGIN`;
  const refused = (name: string) => assert.rejects(store.acquire(name, 'a', 1), /open transaction/);
  await Promise.all(newNames(10).map(refused));
  await sql`ROLLBACK`;
});

describe("a client that chooses the tenant's database by the async context gets no batches", () => {
  const tenant = new AsyncLocalStorage<string>();
  const urlOf = (name: string) => `${server.url}?options=-c%20search_path%3D${name}`;
  const byTenant = <Each>(create: (url: string) => Each) => {
    const clients = new Map(['a', 'b', 'public'].map((name) => [name, create(urlOf(name))]));
    return () => clients.get(tenant.getStore() ?? 'public') as Each;
  };
  const pools = (t: TestContext) => byTenant((url) => poolOfTwo(t, url));
  const sqls = (t: TestContext) => byTenant((url) => sqlOfTwo(t, postgres, url));
  const forward = (current: () => object) =>
    new Proxy(current(), {
      get(_, key) {
        const value = Reflect.get(current(), key);
        return typeof value === 'function' && key !== 'Client' ? value.bind(current()) : value;
      },
    });
  const replace = (client: object, method: string, current: () => object) =>
    Object.assign(client, {
      [method]: (...args: unknown[]) => Object(current())[method](...args),
    });
  const routers: Record<string, (t: TestContext) => object> = {
    'a Proxy around pg': (t) => forward(pools(t)),
    'a replaced query': (t) => replace(poolOfTwo(t), 'query', pools(t)),
    'a replaced connect': (t) => replace(poolOfTwo(t), 'connect', pools(t)),
    'a subclass of Client'(t) {
      const current = pools(t);
      class Routing extends Client {}
      replace(Routing.prototype, 'query', current);
      return poolOfTwo(t, countedUrl, { Client: Routing });
    },
    'a replaced query of each connection'(t) {
      const current = pools(t);
      return poolOfTwo(t).on('connect', (client) => replace(client, 'query', current));
    },
    'a Proxy around postgres.js': (t) => forward(sqls(t)),
    'a replaced unsafe': (t) => replace(sqlOfTwo(t), 'unsafe', sqls(t)),
  };

  for (const [title, create] of Object.entries(routers)) {
    test(title, async (t) => {
      const store = new PostgresStore(create(t) as Pool, options);
      const tenants = ['a', 'b'].map((name) => ({ name, locks: newNames(5) }));
      for (const { name } of tenants) {
        const table = schema({ table: `${name}.dlock_locks`, ifNotExists: true });
        await admin.query(`CREATE SCHEMA IF NOT EXISTS ${name}; ${table}`);
      }
      const check = async ({ name, locks }: (typeof tenants)[number]) => {
        const leases = await tryEach(store, locks);
        const rival = new PostgresStore(admin, { ...options, table: `${name}.dlock_locks` });
        assert.deepEqual([leases.length, await tryEach(rival, locks)], [5, []]);
        await releaseEach(leases);
      };
      await Promise.all(tenants.map((each) => tenant.run(each.name, check, each)));
      await settled(store);
    });
  }
});

test('a partitioned table gets no batches', async (t) => {
  await admin.query(`CREATE TABLE parted (LIKE dlock_locks INCLUDING DEFAULTS INCLUDING INDEXES) PARTITION BY HASH (key);
    CREATE TABLE part PARTITION OF parted FOR VALUES WITH (MODULUS 1, REMAINDER 0)`);
  const store = new PostgresStore(poolOfTwo(t), { ...options, table: 'parted' });
  const leases = await tryEach(store, newNames(10));
  const { rows } = await admin.query('SELECT DISTINCT CAST(xmin AS text) FROM parted');
  assert.deepEqual([leases.length, rows.length], [10, 10]);
  await releaseEach(leases);
});

test('a batch grants no shared lease that a trigger has kept from being written', async (t) => {
  await admin.query(`${schema('frozen')};
    CREATE FUNCTION ignore() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NULL; END';
    CREATE TRIGGER ignored BEFORE UPDATE ON frozen FOR EACH ROW EXECUTE FUNCTION ignore()`);
  const store = new PostgresStore(poolOfTwo(t), { ...options, table: 'frozen' });
  const share = (token: string) => store.acquireShared('x', token, 60_000, 3);
  assert.ok((await share('a')).granted);
  const outcomes = await Promise.allSettled(['b', 'c'].map(share));
  assert.ok(!outcomes.some((each) => Object(each).value?.granted));
});

test('a plan that was made for a tiny table still uses the index', async () => {
  await admin.query(`${schema('grown')}; ALTER TABLE grown SET (autovacuum_enabled = false)`);
  const connectionString = `${server.url}?options=-c%20plan_cache_mode%3Dforce_generic_plan`;
  const pool = new Pool({ connectionString, max: 1 });
  const store = new PostgresStore(pool, { ...options, table: 'grown' });
  const cycle = async (names: string[]) => {
    const leases = await tryEach(store, names);
    await Promise.all(leases.map((lease) => lease.extend()));
    await releaseEach(leases);
  };
  const few = newNames(3);
  await cycle(few);
  await admin.query('VACUUM ANALYZE grown');
  for (let round = 0; round < 10; round++) await cycle(few);
  await admin.query(`INSERT INTO grown (key, name, ends)
    SELECT sha256(int4send(n)), 'old', now() FROM generate_series(1, 10000) AS n`);
  await cycle(newNames(100));
  await settled(store);
  // A session reports its statistics when it ends.
  await pool.end();
  const read = async () =>
    (await admin.query(`SELECT * FROM pg_stat_user_tables WHERE relname = 'grown'`)).rows[0];
  await eventually('the statistics are there', async () => (await read()).n_tup_ins === '10103');
  const rowsRead = Number((await read()).seq_tup_read);
  assert.ok(rowsRead < 1_000, `scans have read ${rowsRead} rows`);
});

test('a batch that hangs frees the room of one attempt when it is written off', async (t) => {
  await using silent = await startProxy(server.port);
  const sql = postgres4(`postgres://postgres@127.0.0.1:${silent.port}/postgres`, { max: 2 });
  t.after(() => sql.end({ timeout: 0 }));
  const store = new PostgresStore(sql as never, { timeout: 1_000 });
  await releaseEach(await tryEach(store, newNames(2)));
  silent.silence();
  const sent = t.mock.method(store, 'acquire').mock;
  await Promise.allSettled(newNames(100).map((name) => tryAcquire(store, name)));
  const tryAnother = () => tryAcquire(store, randomUUID()).catch(() => {});
  await eventually('the batch is written off', async () => {
    await tryAnother();
    return sent.callCount() > 100;
  });
  for (let count = 0; count < 20; count++) {
    void tryAnother();
    await new Promise(setImmediate);
  }
  assert.ok(sent.callCount() < 105, `${sent.callCount()} attempts`);
});

test('attempts are batched again after one has hung', async (t) => {
  const pool = poolOfTwo(t);
  const store = new PostgresStore(pool, { timeout: 1_000 });
  await releaseEach(await tryEach(store, newNames(2)));
  const hanging = t.mock.method(store, 'acquire', () => new Promise(() => {}));
  await assert.rejects(tryAcquire(store, randomUUID()));
  hanging.mock.restore();
  const works = () =>
    tryEach(store, newNames(1)).then(
      (leases) => releaseEach(leases).then(() => true),
      () => false,
    );
  await eventually('the attempt is written off', works);
  await releaseEach(await inRequests(10, () => tryEach(store, newNames(100))));
});

test('after a whole timeout in the queue, releases are still sent, but attempts are not', async (t) => {
  const pool = poolOfTwo(t);
  const store = new PostgresStore(pool, { timeout: 500 });
  const taken = [await pool.connect(), await pool.connect()];
  const releases = Promise.all(newNames(1_000).map((name) => store.release(name, 'a')));
  await new Promise(setImmediate);
  await assert.rejects(store.acquire(randomUUID(), 'a', 1), /no connection within 500 ms/);
  for (const client of taken) client.release();
  await releases;
  await store.settled();
});
