/**
 * PostgresStore after a failover, after its server has vanished, and while all connections are busy. This file runs
 * alone: with the options from the manual, a client ends any connection that has been silent for three seconds.
 */
import assert from 'node:assert/strict';
import { connect } from 'node:net';
import { after, before, describe, test } from 'node:test';
import { type StoreError, tryAcquire } from 'dlock-js';
import { PostgresStore, schema } from 'dlock-js/postgres';
import knex from 'knex';
import { Client, Pool } from 'pg';
import postgres from 'postgres';
import postgres4 from 'postgres4';
import { eventually } from '../../../../src/testing/fixture.js';
import { startProxy } from '../../../support/proxy/proxy.js';
import { startPostgres } from '../../../support/servers/postgres.js';
import { assertComesBack, assertRecovers, startEndpoint } from '../shared/vanishing.js';

const address = (port: number) => ({
  host: '127.0.0.1',
  port,
  user: 'postgres',
  database: 'postgres',
});

/** Pools of two connections. They ignore error events: the failing requests report the errors. */
const pools = {
  pg(port: number) {
    const client = new Pool({ ...address(port), max: 2 });
    client.on('error', () => {});
    return { client, [Symbol.asyncDispose]: () => client.end() };
  },
  'postgres.js 3': (port: number) => openSql(postgres, port),
  'postgres.js 4': (port: number) => openSql(postgres4, port),
};

function openSql(create: unknown, port: number, options: object = {}) {
  const client = (create as typeof postgres)({ ...address(port), max: 2, ...options });
  return { client, [Symbol.asyncDispose]: () => client.end({ timeout: 1 }) };
}

/** The options from the manual that end silent connections. */
const versions = [
  ['postgres.js 3', postgres, 'socket', { idle_timeout: 2, fetch_types: false, socket }],
  ['postgres.js 4', postgres4, 'query_timeout', { query_timeout: 3, cancel_timeout: 1 }],
] as const;

async function socket({ host: [host], port: [port] }: { host: string[]; port: number[] }) {
  await null; // so that postgres.js listens before an error can occur
  const socket = connect(Number(port), host);
  return socket.setTimeout(3_000, () => socket.destroy());
}

function openKnex(port: number) {
  const builder = knex({ client: 'pg', connection: address(port), pool: { min: 0, max: 2 } });
  const ask = (text: string, values: string[]) =>
    builder.raw(text.replace(/\$\d+/g, '?'), values) as never;
  return { ask, [Symbol.asyncDispose]: () => builder.destroy() };
}

describe('postgres: a failover', { concurrency: true }, () => {
  let servers: Awaited<ReturnType<typeof startPostgres>>[];

  /** Asks a server directly. */
  const ask = async (port: number, ...statements: string[]) => {
    const client = new Client(address(port));
    await client.connect();
    try {
      let rows: Record<string, unknown>[] = [];
      for (const statement of statements) ({ rows } = await client.query(statement));
      return rows;
    } finally {
      await client.end();
    }
  };

  before(async () => {
    servers = await Promise.all([startPostgres(), startPostgres()]);
    for (const { port } of servers) await ask(port, schema());
  });
  after(() => Promise.all(servers.map((server) => server.stop())));

  const ports = () => servers.map(({ port }) => port) as [number, number];

  test('when the old primary becomes read-only, pools switch to the new one', async (t) => {
    const [old, next] = ports();
    await using endpoint = await startEndpoint(old);
    const opened = Object.entries(pools).map(([name, open]) => ({ name, ...open(endpoint.port) }));
    const builder = openKnex(endpoint.port);
    const single = new Client(address(endpoint.port));
    await single.connect();
    t.after(async () => {
      await single.end();
      for (const each of [builder, ...opened]) await each[Symbol.asyncDispose]();
    });
    const kept = {
      'a function': new PostgresStore(builder.ask),
      'a client': new PostgresStore(single),
    };
    const stores = opened.map(({ client }) => new PostgresStore(client));
    for (const store of [...stores, ...Object.values(kept)]) {
      await Promise.all(['one', 'two'].map((name) => tryAcquire(store, name)));
    }
    const watches = await Promise.all(stores.map((store) => store.watch('watched', () => {})));
    await ask(
      old,
      'ALTER SYSTEM SET default_transaction_read_only = on',
      'SELECT pg_reload_conf()',
    );
    await eventually('it only reads', async () => {
      const [row] = await ask(old, 'SHOW default_transaction_read_only');
      return row?.default_transaction_read_only === 'on';
    });
    endpoint.failOver(next);

    for (const [index, { name }] of opened.entries()) {
      await t.test(`${name} finds the new one`, () =>
        assertComesBack(stores[index] as PostgresStore, `${name} after the failover`),
      );
    }
    for (const [name, store] of Object.entries(kept)) {
      await t.test(`${name}: the error says to pass a pool`, async () => {
        await assert.rejects(tryAcquire(store, name), (error: StoreError) => {
          assert.equal((error.cause as { code?: string }).code, '25006');
          assert.match(
            error.message,
            /; if this was the primary until a failover, pass a pool of pg /,
          );
          return true;
        });
      });
    }
    await t.test('waiting processes receive notifications from the new primary', async () => {
      const listening = `SELECT count(*) FROM pg_stat_activity WHERE query ILIKE 'LISTEN%'`;
      // The store cannot replace the listening connection of postgres.js 4.
      const both = async () => Number((await ask(next, listening))[0]?.count) >= 2;
      await eventually('both listen', both, 60_000);
    });
    for (const watch of watches) await watch[Symbol.asyncDispose]();
  });

  test('pg: after the server has vanished, the pool replaces its dead connections', async () => {
    await using proxy = await startProxy(ports()[1]);
    await using pool = pools.pg(proxy.port);
    await assertRecovers(
      (options) => new PostgresStore(pool.client, options),
      () => proxy.silence(),
    );
  });

  test('Knex: after the server has vanished, the pool replaces its dead connections', async () => {
    await using proxy = await startProxy(ports()[1]);
    await using builder = openKnex(proxy.port);
    await assertRecovers(
      (options) => new PostgresStore(builder.ask, options),
      () => proxy.silence(),
    );
  });

  for (const [name, create, remedy, options] of versions) {
    test(`${name}: the same, with the option ${remedy}`, async () => {
      await using proxy = await startProxy(ports()[1]);
      await using pool = openSql(create, proxy.port, options);
      await assertRecovers((options) => new PostgresStore(pool.client, options), proxy.silence);
    });

    test(`${name}: with the option ${remedy}, the pool recovers from refused connections`, async () => {
      await using server = await startPostgres();
      await ask(server.port, schema());
      await using pool = openSql(create, server.port, options);
      const store = new PostgresStore(pool.client);
      await server.kill();
      for (const lock of ['one', 'two']) {
        await assert.rejects(tryAcquire(store, lock), { name: 'StoreError' });
      }
      await server.restart();
      await assertComesBack(store, 'after the restart');
    });

    test(`${name}: the error suggests that option, or says that all connections are busy`, async () => {
      await using proxy = await startProxy(ports()[1]);
      await using pool = openSql(create, proxy.port);
      const attempt = () => tryAcquire(new PostgresStore(pool.client, { timeout: 300 }), name);
      await pool.client`SELECT 1`;
      const both = await Promise.all([pool.client.reserve(), pool.client.reserve()]);
      await assert.rejects(attempt(), /all connections of postgres\.js are busy/);
      for (const reserved of both) reserved.release();
      await using other = openSql(create, proxy.port);
      const first = new PostgresStore(other.client);
      await tryAcquire(first, name);
      // If a sweep occupied the connection, the pool would open another one, which works.
      await first.settled();
      proxy.silence();
      const store = new PostgresStore(other.client, { timeout: 300 });
      await assert.rejects(tryAcquire(store, name), new RegExp(`vanished, the option .${remedy}`));
    });

    test(`${name}: a read-only session is closed only if the application has nothing in it`, async () => {
      const connection = { default_transaction_read_only: true };
      const states = [
        'SELECT pg_advisory_lock_shared(1)',
        'SET search_path = public',
        'SET ROLE pg_monitor',
      ];
      for (const statement of [...states, 'SELECT 1']) {
        await using pool = openSql(create, ports()[1], { max: 1, connection });
        const session = async () => (await pool.client`SELECT pg_backend_pid() AS id`)[0]?.id;
        await pool.client.unsafe(statement);
        const before = await session();
        await assert.rejects(new PostgresStore(pool.client).acquire('a', 't', 1), {
          code: '25006',
        });
        // The first queries may be in flight together with the store's check.
        const sessions = [await session(), await session(), await session()];
        assert.equal(sessions.at(-1) === before, states.includes(statement), statement);
      }
    });
  }

  test('the error says that all connections are busy', async () => {
    await using pool = pools.pg(ports()[1]);
    const taken = await Promise.all([pool.client.connect(), pool.client.connect()]);
    const busy = { name: 'StoreError', message: /all connections of the pool are busy$/ };
    await assert.rejects(tryAcquire(new PostgresStore(pool.client, { timeout: 300 }), 'a'), busy);
    pool.client.options.connectionTimeoutMillis = 100;
    await assert.rejects(tryAcquire(new PostgresStore(pool.client), 'b'), busy);
    for (const client of taken) client.release();
  });
});
