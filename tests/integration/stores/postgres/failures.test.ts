/** PostgresStore with any isolation level, with locked rows, lost connections, crashes, and a clock set back. */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { acquire, LeaseLostError, StoreError, tryAcquire } from 'dlock-js';
import { PostgresStore, schema } from 'dlock-js/postgres';
import createKnex from 'knex';
import { Client, Pool } from 'pg';
import postgres from 'postgres';
import postgres4 from 'postgres4';
import { listenerOfPostgresJs } from '../../../../src/stores/postgres/listen-adapters.js';
import { eventually, isFree, thief } from '../../../../src/testing/fixture.js';
import { passOn, startProxy } from '../../../support/proxy/proxy.js';
import { startPostgres } from '../../../support/servers/postgres.js';

describe('postgres: trouble', () => {
  let server: Awaited<ReturnType<typeof startPostgres>>;
  let pool: Pool;
  let store: PostgresStore;
  const pools: Pool[] = [];
  // The store itself does not keep the process alive.
  const alive = setInterval(() => {}, 60_000);

  /** The pools ignore error events: the failing requests report the errors. */
  function openPool(options: object = {}): Pool {
    const opened = new Pool({ connectionString: server.url, ...options });
    opened.on('error', () => {});
    pools.push(opened);
    return opened;
  }

  async function connect(): Promise<Client> {
    const client = new Client({ connectionString: server.url });
    client.on('error', () => {});
    await client.connect();
    return client;
  }

  const sqlState = (error: unknown): string | undefined =>
    ((error as StoreError).cause as { code?: string } | undefined)?.code;

  before(async () => {
    server = await startPostgres();
    pool = openPool();
    await pool.query(schema());
    store = new PostgresStore(pool);
  });
  after(async () => {
    clearInterval(alive);
    for (const each of pools) await each.end();
    await server.stop();
  });

  test('a release succeeds although the server rolls it back 60 times', async () => {
    await pool.query(schema('contested'));
    const contested = new PostgresStore(pool, { table: 'contested', timeout: 30_000 });
    const lease = await acquire(contested, 'hot');
    await pool.query(`CREATE SEQUENCE tries;
      CREATE FUNCTION roll_back() RETURNS trigger LANGUAGE plpgsql AS
        'BEGIN IF nextval(''tries'') <= 60 THEN RAISE serialization_failure; END IF; RETURN NULL; END';
      CREATE TRIGGER conflict AFTER UPDATE ON contested FOR EACH ROW EXECUTE FUNCTION roll_back()`);
    assert.equal(await lease.release(), true);
  });

  for (const isolation of ['read committed', 'repeatable read', 'serializable']) {
    test(`${isolation}: processes that compete for a lock get no errors, and hold it one at a time`, async () => {
      const options = `-c default_transaction_isolation=${isolation.replace(' ', '\\ ')}`;
      let holders = 0;
      const fences: number[] = [];
      const contend = async () => {
        // The store repeats statements after serialization failures, which may take a while.
        const contender = new PostgresStore(openPool({ options, max: 2 }), { timeout: 30_000 });
        for (let round = 0; round < 10; round++) {
          await using lease = await acquire(contender, isolation);
          holders += 1;
          assert.equal(holders, 1);
          fences.push(Number(lease.fence));
          await new Promise(setImmediate);
          holders -= 1;
        }
      };
      await Promise.all(Array.from({ length: 4 }, contend));
      assert.equal(fences.length, 40);
      assert.deepEqual(
        fences,
        fences.toSorted((a, b) => a - b),
      );
    });

    test(`${isolation}: of many concurrent attempts one succeeds, and none gets an error`, async () => {
      const options = `-c default_transaction_isolation=${isolation.replace(' ', '\\ ')}`;
      const contenders = Array.from(
        { length: 10 },
        () => new PostgresStore(openPool({ options, max: 1 })),
      );
      for (let round = 0; round < 5; round++) {
        const name = `${isolation} ${round}`;
        const tries = contenders.map((each) => tryAcquire(each, name));
        const leases = (await Promise.all(tries)).filter((lease) => lease !== null);
        assert.equal(leases.length, 1);
        assert.equal(await leases[0]?.release(), true);
      }
    });
  }

  test('while another transaction locks the row, requests time out and have no late effect', async () => {
    // Through a function, only the server limits the time of a statement.
    const hasty = new PostgresStore((text, values) => pool.query(text, values), { timeout: 500 });
    await store.acquire('locked', 'holder', 60_000);
    const stranger = await connect();
    await stranger.query('BEGIN');
    await stranger.query(`SELECT FROM dlock_locks WHERE name = 'dlock:locked' FOR UPDATE`);
    const start = performance.now();
    await assert.rejects(hasty.acquire('locked', thief, 60_000), { code: '55P03' });
    await assert.rejects(hasty.release('locked', 'holder'), { code: '55P03' });
    assert.ok(performance.now() - start >= 490);
    await assert.rejects(tryAcquire(hasty, 'locked'), StoreError);
    const settings = await Promise.all([1, 2, 3].map(() => pool.query('SHOW lock_timeout')));
    for (const { rows } of settings) assert.equal(rows[0].lock_timeout, '0');
    await stranger.query(`UPDATE dlock_locks SET token = '' WHERE name = 'dlock:locked'; COMMIT`);
    await stranger.end();
    await eventually('nobody holds it', () => isFree(store, 'locked'));
  });

  test('a client in an aborted transaction causes an error, not a refusal', async () => {
    const client = await connect();
    await client.query('BEGIN');
    await assert.rejects(client.query('SELECT 1 / 0'));
    const aborted = new PostgresStore(client);
    await assert.rejects(tryAcquire(aborted, 'aborted'), (error) => sqlState(error) === '25P02');
    await client.query('ROLLBACK');
    assert.equal(await (await tryAcquire(aborted, 'aborted'))?.release(), true);
    await client.end();
  });

  test('a read-only connection causes an error, not a refusal', async () => {
    const reader = openPool({ options: '-c default_transaction_read_only=on' });
    const readOnly = new PostgresStore(reader);
    await assert.rejects(tryAcquire(readOnly, 'read'), (error) => sqlState(error) === '25006');
    await store.acquire('read', thief, 60_000);
    await assert.rejects(tryAcquire(readOnly, 'read'), (error) => sqlState(error) === '25006');
    await store.release('read', thief);
  });

  test('with Knex, the error has the reason without the statement and its token', async () => {
    const options = '-c default_transaction_read_only=on';
    const knex = createKnex({
      client: 'pg',
      connection: { connectionString: server.url, options },
    });
    const readOnly = new PostgresStore((text, values) =>
      knex.raw(text.replace(/\$\d+/g, '?'), values),
    );
    await assert.rejects(tryAcquire(readOnly, 'import'), {
      message:
        /^The store failed to acquire lock "import": cannot execute INSERT in a read-only transaction; if/,
    });
    await knex.destroy();
  });

  test('when the clock is set back after a release, the lock stays free', async () => {
    const lease = await tryAcquire(store, 'set back');
    assert.equal(await lease?.release(), true);
    // The same as setting the clock back by an hour: the times of the release are now in the future.
    await pool.query(`
      UPDATE dlock_locks SET ends = ends + interval '1 hour', fence = fence + 3600000000
      WHERE name = 'dlock:set back'`);
    const next = await tryAcquire(store, 'set back');
    assert.ok(Number(next?.fence) > Number(lease?.fence) + 3_600_000_000);
    assert.equal(await next?.release(), true);
    const reader = await tryAcquire(store, 'set back', { limit: 2 });
    assert.equal(await reader?.release(), true);
  });

  const listeners = `
    FROM pg_stat_activity WHERE query ILIKE 'LISTEN%' AND pid <> pg_backend_pid()`;
  const countListeners = async () =>
    Number((await pool.query(`SELECT count(*) ${listeners}`)).rows[0].count);

  test('when the connection for notifications is lost, the store opens another, and waiting processes keep their places', async () => {
    await store.acquire('cut', thief, 60_000);
    const waiting = acquire(store, 'cut');
    const place = async () =>
      (await pool.query(`SELECT queue FROM dlock_locks WHERE name = 'dlock:cut'`)).rows[0]
        .queue?.[0];
    await eventually('it has a place', async () => (await place()) !== undefined);
    const [id] = await place();
    await eventually(
      'it alone listens',
      async () => (await place())?.[3] !== 'dlock_nobody' && (await countListeners()) === 1,
    );
    const { rows } = await pool.query(`SELECT pg_terminate_backend(pid), pid ${listeners}`);
    assert.equal(rows.length, 1);
    await eventually('there is another connection', async () => {
      const again = await pool.query(`SELECT pid ${listeners}`);
      return again.rows.length === 1 && again.rows[0].pid !== rows[0].pid;
    });
    await eventually('it has a place', async () => (await place())?.[0] === id);
    await store.release('cut', thief);
    assert.equal(await (await waiting).release(), true);
    await eventually('nobody listens any more', async () => (await countListeners()) === 0);
  });

  test('postgres.js: the store replaces a connection for notifications that no longer answers', async () => {
    let isDeaf = false;
    await using proxy = await startProxy(server.port, (link) => {
      passOn(link);
      link.client.on('data', (data) => {
        if (isDeaf || !data.includes('dlock_locks')) return;
        isDeaf = true;
        link.server.unpipe(link.client);
      });
    });
    const sql = postgres(server.url, { port: proxy.port, max: 1 });
    const watching = new PostgresStore(sql, { timeout: 3_000 });
    await assert.rejects(
      watching.watch('deaf', () => {}),
      /not listening/,
    );
    await eventually('the connection is silent', () => isDeaf);
    let watch: AsyncDisposable | undefined;
    await eventually('it can be woken', async () => {
      watch = await watching.watch('deaf', () => {}).catch(() => undefined);
      return watch !== undefined;
    });
    await watch?.[Symbol.asyncDispose]();
    await sql.end();
    proxy.cut();
    await eventually('nobody listens any more', async () => (await countListeners()) === 0);
  });

  test('postgres.js 4: a query still shows whether its connection is reserved', async (t) => {
    const sql = postgres4(server.url);
    t.after(() => sql.end({ timeout: 0 }));
    const query = (await sql.reserve()).unsafe('SELECT 1');
    await query;
    assert.ok(Object(query).connection.lease);
  });

  test('postgres.js 4: a LISTEN that is confirmed after the store has given up is undone', async (t) => {
    const sql = postgres4(server.url);
    t.after(() => sql.end());
    const heard: string[] = [];
    const ours = listenerOfPostgresJs(sql, {
      heard: () => heard.push('store'),
      lost() {},
      resumed() {},
    });
    await Promise.all([ours.listen(['late']), ours.close(true)]);
    await sql.listen('late', () => heard.push('application'));
    await pool.query('NOTIFY late');
    await eventually('it arrives', () => heard.length > 0);
    assert.deepEqual(heard, ['application']);
  });

  test('postgres.js: after a reconnect, a watch that has ended leaves no listener behind', async () => {
    const sql = postgres(server.url, { backoff: () => 0.1 });
    const watching = new PostgresStore(sql);
    let wakes = 0;
    const watch = () => watching.watch('again', () => wakes++);
    const first = await watch();
    await pool.query(`SELECT pg_terminate_backend(pid) ${listeners}`);
    await eventually('both channels are back', () => wakes >= 2);
    await first[Symbol.asyncDispose]();
    wakes = 0;
    const second = await watch();
    await store.acquire('again', thief, 60_000);
    await store.release('again', thief);
    await eventually('it is woken', () => wakes > 0);
    await new Promise(setImmediate);
    assert.equal(wakes, 1);
    await second[Symbol.asyncDispose]();
    await sql.end();
  });

  test('postgres.js: a connection that no longer answers after a reconnect can be replaced', async () => {
    await using proxy = await startProxy(server.port);
    const sql = postgres(server.url, { port: proxy.port, backoff: () => 0.1 });
    const heard: string[] = [];
    let reconnects = 0;
    const open = () =>
      listenerOfPostgresJs(sql, {
        heard: (payload) => heard.push(payload),
        lost() {},
        resumed: () => reconnects++,
      });
    const first = open();
    await first.listen(['mailbox']);
    proxy.cut();
    await eventually('it has reconnected', () => reconnects > 0);
    proxy.silence();
    void first.close(true);
    await open().listen(['mailbox']);
    await pool.query(`NOTIFY mailbox, 'news'`);
    await eventually('the new connection hears', () => heard.length > 0);
    assert.deepEqual(heard, ['news']);
    proxy.cut();
    await sql.end({ timeout: 1 });
  });

  test('postgres.js: after an outage, the listeners of the application hear each notification once', async () => {
    await using proxy = await startProxy(server.port);
    const sql = postgres(server.url, { port: proxy.port, backoff: () => 0.1 });
    const heard: string[] = [];
    const channels = ['orders', 'bills'];
    for (const channel of channels) await sql.listen(channel, (payload) => heard.push(payload));
    const ours = listenerOfPostgresJs(sql, { heard() {}, lost() {}, resumed() {} });
    await ours.listen(['mailbox', 'locks']);
    proxy.refuse();
    await new Promise((resolve) => setTimeout(resolve, 500));
    void ours.close(true);
    await new Promise((resolve) => setTimeout(resolve, 500));
    proxy.accept();
    const notify = (channel: string, text = channel) => pool.query(`NOTIFY ${channel}, '${text}'`);
    await eventually('both are heard again', async () => {
      for (const channel of channels) await notify(channel);
      return channels.every((channel) => heard.includes(channel));
    });
    for (const channel of channels) await notify(channel, 'counted');
    await notify('orders', 'last');
    await eventually('the last one arrives', () => heard.includes('last'));
    assert.equal(heard.filter((text) => text === 'counted').length, 2);
    proxy.cut();
    await sql.end({ timeout: 1 });
  });

  test('postgres.js: after the application has ended the client, the store opens no connection for its listeners', async () => {
    const sql = postgres(server.url);
    await sql.listen('orders', () => {});
    const ours = listenerOfPostgresJs(sql, { heard() {}, lost() {}, resumed() {} });
    await ours.listen(['mailbox']);
    await sql.end();
    await ours.close(true);
    await assert.rejects(
      sql.listen('bills', () => {}),
      { code: 'CONNECTION_ENDED' },
    );
  });

  test('postgres.js: after a read-only connection, the pool still has all of its connections', async () => {
    const connection = { default_transaction_read_only: true };
    const sql = postgres(server.url, { max: 3, connection });
    const readOnly = new PostgresStore(sql);
    for (let round = 0; round < 3; round++) {
      const tries = ['a', 'b'].map((name) => tryAcquire(readOnly, name));
      for (const { status } of await Promise.allSettled(tries)) assert.equal(status, 'rejected');
      await new Promise((resolve) => setTimeout(resolve, 600));
    }
    const ask = () => sql`SELECT pg_backend_pid() AS pid, pg_sleep(0.3)`;
    await eventually('three connections are in use', async () => {
      const answers = await Promise.all([ask(), ask(), ask()]);
      return new Set(answers.map(([row]) => row?.pid)).size === 3;
    });
    await sql.end();
  });

  test('requests to a frozen server time out, and leave no lock behind when it continues', async () => {
    const hasty = new PostgresStore(pool, { timeout: 400, ttl: 60_000 });
    await (await tryAcquire(store, 'frozen'))?.release();
    await server.freeze();
    const start = performance.now();
    await assert.rejects(tryAcquire(hasty, 'frozen'), StoreError);
    const waited = performance.now() - start;
    assert.ok(waited >= 390, `${waited} ms`);
    await server.thaw();
    await eventually('the lock can be taken', () => isFree(store, 'frozen'));
  });

  test('leases, locks and fences survive a crash of the server', async () => {
    const kept = await acquire(store, 'kept', { ttl: 60_000 });
    const reader = await acquire(store, 'kept shared', { ttl: 60_000, limit: 2 });
    await server.kill();
    await assert.rejects(tryAcquire(store, 'kept'), StoreError);
    await assert.rejects(kept.extend(), StoreError);
    assert.equal(kept.held, true, 'a failed extension does not end the lease');
    await server.restart();
    assert.equal(await tryAcquire(store, 'kept'), null);
    assert.equal(await tryAcquire(store, 'kept shared'), null);
    await kept.extend();
    await reader.extend();
    assert.equal(await kept.release(), true);
    assert.equal(await reader.release(), true);
    const next = await tryAcquire(store, 'kept');
    assert.ok(Number(next?.fence) > Number(kept.fence));
    assert.equal(await next?.release(), true);
  });

  test('after a crash of the server, the signal of a lease aborts when it expires', async () => {
    const lease = await acquire(store, 'lost', { ttl: 4_000 });
    await server.kill();
    await eventually('the signal is aborted', () => lease.signal.aborted);
    assert.ok(lease.signal.reason instanceof LeaseLostError);
    await server.restart();
  });

  const clients = {
    pg: () => new PostgresStore(openPool()),
    'postgres.js'() {
      // By default, postgres.js waits for up to 20 seconds before it reconnects.
      const sql = postgres(server.url, { backoff: () => 0.1 });
      after(() => sql.end({ timeout: 5 })); // without a timeout, it waits for requests that the crash has lost
      return new PostgresStore(sql);
    },
  };

  for (const [client, open] of Object.entries(clients)) {
    test(`${client}: after a crash, waiting callers get an error, and the store can watch locks again`, {
      timeout: 120_000,
    }, async () => {
      const waiter = open();
      const name = `waited for by ${client}`;
      assert.equal((await store.acquire(name, thief, 600_000)).granted, true);
      const waiting = acquire(waiter, name);
      const failed = assert.rejects(waiting, StoreError);
      await eventually('it listens', async () => (await countListeners()) > 0);
      await server.kill();
      await failed;
      await server.restart();
      // The place of the failed caller may have survived. A release of that lock would then notify no other watcher.
      const other = `watched by ${client}`;
      await eventually('the pool has noticed', async () => {
        return store.acquire(other, thief, 600_000).then(
          ({ granted }) => granted,
          () => false,
        );
      });
      let wakes = 0;
      let watch: AsyncDisposable | undefined;
      const canBeWoken = async () => {
        watch = await waiter.watch(other, () => wakes++).catch(() => undefined);
        return watch !== undefined;
      };
      await eventually('it can be woken', canBeWoken, 60_000);
      assert.equal(await store.release(other, thief), true);
      await eventually('it is woken', () => wakes > 0);
      await watch?.[Symbol.asyncDispose]();
    });
  }
});
