/** PostgresStore after a failover, after its server has vanished, and while all connections are busy. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { connect } from 'node:net';
import { after, before, describe, test } from 'node:test';
import { type StoreError, tryAcquire } from 'dlock-js';
import { PostgresStore, schema } from 'dlock-js/postgres';
import knex from 'knex';
import { Client, Pool } from 'pg';
import postgres from 'postgres';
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
  'postgres.js'(port: number) {
    const client = postgres({ ...address(port), max: 2 });
    return { client, [Symbol.asyncDispose]: () => client.end({ timeout: 1 }) };
  },
};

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
        assertComesBack(stores[index] as PostgresStore, name),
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
      const both = async () => Number((await ask(next, listening))[0]?.count) >= stores.length;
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

  test('postgres.js: the same, with the `socket` option from the documentation', async (t) => {
    await using proxy = await startProxy(ports()[1]);
    const client = postgres({
      ...address(proxy.port),
      max: 2,
      idle_timeout: 2,
      async socket({ host: [host], port: [port] }: { host: string[]; port: number[] }) {
        const socket = connect(Number(port), host);
        socket.setTimeout(3_000, () => socket.destroy());
        await once(socket, 'connect');
        return socket;
      },
    } as never);
    t.after(() => client.end({ timeout: 1 }));
    await assertRecovers(
      (options) => new PostgresStore(client, options),
      () => proxy.silence(),
    );
  });

  test('postgres.js: without that option, the error suggests it', async () => {
    await using proxy = await startProxy(ports()[1]);
    await using pool = pools['postgres.js'](proxy.port);
    await tryAcquire(new PostgresStore(pool.client), 'named');
    const store = new PostgresStore(pool.client, { timeout: 500 });
    proxy.silence();
    await assert.rejects(tryAcquire(store, 'named'), {
      message:
        /no answer within 500 ms; if the server has vanished, the option `socket` of postgres\.js/,
    });
  });

  test('the error says that all connections are busy', async () => {
    await using pool = pools.pg(ports()[1]);
    const taken = await Promise.all([pool.client.connect(), pool.client.connect()]);
    const busy = { name: 'StoreError', message: /all connections of the pool are busy$/ };
    await assert.rejects(tryAcquire(new PostgresStore(pool.client, { timeout: 300 }), 'a'), busy);
    pool.client.options.connectionTimeoutMillis = 100;
    await assert.rejects(tryAcquire(new PostgresStore(pool.client), 'b'), busy);
    for (const client of taken) client.release();

    await using other = pools['postgres.js'](ports()[1]);
    const both = await Promise.all([other.client.reserve(), other.client.reserve()]);
    const hasty = new PostgresStore(other.client, { timeout: 300 });
    await assert.rejects(tryAcquire(hasty, 'c'), /all connections of postgres\.js are busy/);
    for (const reserved of both) reserved.release();
  });
});
