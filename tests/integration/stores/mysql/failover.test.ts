/** MysqlStore after a failover, after its server has vanished, and while all connections are busy. */
import assert from 'node:assert/strict';
import type { Socket } from 'node:net';
import { after, before, describe, test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { acquire, StoreError, settled, tryAcquire } from 'dlock-js';
import { MysqlStore, schema } from 'dlock-js/mysql';
import knex from 'knex';
import * as mariadb from 'mariadb';
import * as mysql2 from 'mysql2/promise';
import { eventually } from '../../../../src/testing/fixture.js';
import { type Link, passOn, passOnAfter, startProxy } from '../../../support/proxy/proxy.js';
import { startMysql } from '../../../support/servers.js';
import { assertComesBack, assertRecovers, startEndpoint } from '../shared/vanishing.js';

/** For pools of two connections. The user has no privilege to write in spite of `read_only`. */
const address = (port: number) => ({
  host: '127.0.0.1',
  port,
  user: 'app',
  password: 'secret',
  database: 'locks',
  connectionLimit: 2,
});

const pools = {
  mysql2(port: number) {
    const pool = mysql2.createPool(address(port));
    return { client: pool, [Symbol.asyncDispose]: () => pool.end() };
  },
  mariadb(port: number) {
    const pool = mariadb.createPool({ ...address(port), connectTimeout: 9_000 });
    return { client: pool, [Symbol.asyncDispose]: () => pool.end() };
  },
};

/** How a proxy passes on the connections to each primary. A search gives the old connections back after 250 ms. */
const slowPrimaries = {
  'a login is slow': {
    toOld: passOn,
    toNew: (link: Link) => void setTimeout(passOn, 400, link),
  },
  'the answer comes during their release': {
    toOld: passOnAfter(50),
    toNew(link: Link) {
      passOn(link);
      link.client.on('data', (bytes) => {
        if (!bytes.includes('dlock_locks')) return;
        link.server.pause();
        setTimeout(() => link.server.resume(), 260);
      });
    },
  },
};

function openKnex(port: number) {
  const { connectionLimit: max, ...connection } = address(port);
  const builder = knex({ client: 'mysql2', connection, pool: { min: 0, max } });
  const ask = (text: string, values: unknown[]) => builder.raw(text, values as never);
  return { ask, [Symbol.asyncDispose]: () => builder.destroy() };
}

describe('mysql: a failover', { concurrency: true }, () => {
  let primaries: Awaited<ReturnType<typeof startMysql>>[];

  const as = async (root: string, ...statements: string[]) => {
    const connection = await mysql2.createConnection(root);
    for (const statement of statements) await connection.query(statement);
    await connection.end();
  };

  before(async () => {
    primaries = await Promise.all([startMysql(), startMysql(), startMysql()]);
    for (const { url } of primaries) {
      await as(
        url,
        `CREATE USER app IDENTIFIED BY 'secret'`,
        'CREATE DATABASE locks',
        'GRANT ALL ON locks.* TO app',
        schema('locks.dlock_locks'),
      );
    }
    await as(primaries[2]?.url ?? '', 'SET GLOBAL read_only = ON');
  });
  after(() => Promise.all(primaries.map((server) => server.stop())));

  const ports = () =>
    primaries.map(({ port }) => port) as [old: number, next: number, readOnly: number];

  test('when the old primary becomes read-only, pools switch to the new one', async (t) => {
    const [old, next] = ports();
    await using endpoint = await startEndpoint(old);
    const opened = Object.entries(pools).map(([name, open]) => ({ name, ...open(endpoint.port) }));
    const builder = openKnex(endpoint.port);
    const single = await mysql2.createConnection(address(endpoint.port));
    // Before the endpoint is closed: a pool of mysql2 fails to end a connection that is being cut.
    await using _ = {
      async [Symbol.asyncDispose]() {
        single.destroy();
        for (const each of [builder, ...opened]) await each[Symbol.asyncDispose]();
      },
    };
    const kept = {
      'a function': new MysqlStore(builder.ask),
      'a connection': new MysqlStore(single),
    };
    const stores = opened.map(({ client }) => new MysqlStore(client));
    for (const store of [...stores, ...Object.values(kept)]) {
      await Promise.all(['one', 'two'].map((name) => tryAcquire(store, name)));
    }
    await as(primaries[0]?.url ?? '', 'SET GLOBAL read_only = ON');
    endpoint.failOver(next);

    for (const [index, { name }] of opened.entries()) {
      await t.test(`a pool of ${name} finds the new one`, () =>
        assertComesBack(stores[index] as MysqlStore, name),
      );
    }
    for (const [name, store] of Object.entries(kept)) {
      await t.test(`${name}: the error says to pass a pool`, async () => {
        await assert.rejects(tryAcquire(store, name), (error: StoreError) => {
          assert.equal((error.cause as { errno?: number }).errno, 1290);
          assert.match(
            error.message,
            /read.only.*; if this was the primary until a failover, pass a pool of/,
          );
          return true;
        });
      });
    }
  });

  for (const [name, create] of Object.entries({
    mysql2: (options: object) => mysql2.createPool(options),
    mariadb: mariadb.createPool,
  })) {
    /** A pool of the default size, whose ten connections are open and idle. */
    const openFull = async (port: number) => {
      const pool = create({ ...address(port), connectionLimit: 10 }) as mysql2.Pool;
      const taken = await Promise.all(Array.from({ length: 10 }, () => pool.getConnection()));
      for (const connection of taken) await connection.release();
      return { pool, [Symbol.asyncDispose]: () => pool.end() };
    };
    /** Makes only the open connections read-only, as if they led to the old primary. */
    const demote = async (pool: mysql2.Pool) => {
      const taken = await Promise.all(Array.from({ length: 10 }, () => pool.getConnection()));
      for (const connection of taken) {
        await connection.query('SET SESSION TRANSACTION READ ONLY');
        await connection.release();
      }
    };

    const sessionIds = async (pool: mysql2.Pool) => {
      const taken = await Promise.all(Array.from({ length: 10 }, () => pool.getConnection()));
      const ids = taken.map(({ threadId }) => threadId);
      for (const connection of taken) await connection.release();
      return ids;
    };
    const remaining = async (before: number[], pool: mysql2.Pool) =>
      (await sessionIds(pool)).filter((id) => before.includes(id));

    test(`${name}: one renewal replaces all idle connections that are read-only`, async () => {
      await using full = await openFull(ports()[1]);
      const store = new MysqlStore(full.pool, { ttl: '10m', timeout: '1m' });
      await using lease = await acquire(store, `renewed by ${name}`);
      await settled(store);
      await demote(full.pool);
      const before = await sessionIds(full.pool);
      // If the process pauses during a search, that renewal fails, and the next search finishes the work.
      await eventually('a renewal succeeds', () =>
        lease.extend().then(
          () => true,
          () => false,
        ),
      );
      assert.deepEqual(await remaining(before, full.pool), []);
    });

    for (const [what, { toOld, toNew }] of Object.entries(slowPrimaries)) {
      test(`${name}: the store closes all read-only connections, even if ${what}`, async () => {
        const old = new Set<Link>();
        let hasFailedOver = false;
        await using proxy = await startProxy(ports()[1], (link) => {
          if (hasFailedOver) return toNew(link);
          old.add(link);
          link.client.once('close', () => old.delete(link));
          toOld(link);
        });
        await using full = await openFull(proxy.port);
        const store = new MysqlStore(full.pool, { timeout: '1m' });
        await demote(full.pool);
        assert.equal(old.size, 10);
        hasFailedOver = true;
        const extend = () =>
          store.extend(name, 'ours', 1_000).then(
            () => true,
            () => false,
          );
        // After a slow login, mariadb lends the old connections to the first search again, which therefore fails.
        if (!(await extend())) {
          await delay(1_000); // the pause between two searches
          assert.ok(await extend());
        }
        await eventually('the old connections are closed', () => old.size === 0);
      });
    }

    test(`${name}: a request on a read-only server closes only one connection of the pool`, async () => {
      await using full = await openFull(ports()[2]);
      const before = await sessionIds(full.pool);
      const store = new MysqlStore(full.pool, { timeout: '1m' });
      await assert.rejects(store.extend(name, 'ours', 1_000), { errno: 1290 });
      assert.equal((await remaining(before, full.pool)).length, 9);
    });

    test(`${name}: the store tries the idle connections again after the next failover`, async () => {
      await using full = await openFull(ports()[1]);
      const store = new MysqlStore(full.pool, { timeout: '1m' });
      const extend = () => store.extend(name, 'ours', 1_000).catch(() => 'refused');
      await demote(full.pool);
      await extend();
      await eventually('two requests get past ten read-only connections', async () => {
        await demote(full.pool);
        await extend();
        return (await extend()) === false;
      });
    });

    test(`${name}: if all connections stay read-only, a request tries only the idle ones and a new one`, async () => {
      await using full = await openFull(ports()[1]);
      let sent = 0;
      const getConnection = async () => {
        sent++;
        const connection = await full.pool.getConnection();
        await connection.query('SET SESSION TRANSACTION READ ONLY');
        return connection;
      };
      const client = new Proxy(full.pool, {
        get(pool, key) {
          const member = key === 'getConnection' ? getConnection : Reflect.get(pool, key);
          return typeof member === 'function' ? member.bind(pool) : member;
        },
      });
      const store = new MysqlStore(client, { timeout: '1m' });
      const requests = [1, 2, 3].map(() => store.extend(name, 'ours', 1_000));
      await Promise.all(requests.map((request) => assert.rejects(request, { errno: 1792 })));
      assert.ok(sent > 3 && sent <= 3 + 10 + 1, `${sent} statements were sent`);
    });
  }

  for (const [name, open] of Object.entries(pools)) {
    test(`${name}: the pool can be ended while a statement of the store hangs`, {
      timeout: 60_000,
    }, async () => {
      await using proxy = await startProxy(ports()[1]);
      const { client } = open(proxy.port);
      await (client as mysql2.Pool).query('DO 0');
      proxy.silence();
      const store = new MysqlStore(client, { timeout: 500 });
      await assert.rejects(tryAcquire(store, 'ended'), StoreError);
      await client.end();
    });

    test(`${name}: after the server has vanished, the pool replaces its dead connections`, async () => {
      await using proxy = await startProxy(ports()[1]);
      await using pool = open(proxy.port);
      await assertRecovers(
        (options) => new MysqlStore(pool.client, options),
        () => proxy.silence(),
      );
      const root = await mysql2.createConnection(primaries[1]?.url ?? '');
      const [rows] = await root.query(`SHOW GLOBAL STATUS LIKE 'Com_kill'`);
      await root.end();
      const [{ Value: kills }] = rows as [{ Value: string }];
      assert.equal(
        kills,
        '0',
        'a new server may have given the id of the old connection to another',
      );
    });

    test(`${name}: replacing a connection fails no request of the application`, async () => {
      await using pool = open(ports()[1]);
      const client = pool.client as mysql2.Pool;
      const transaction = await client.getConnection();
      await transaction.beginTransaction();
      await client.query('SET SESSION TRANSACTION READ ONLY');
      const store = new MysqlStore(client);
      const replacing = store.extend(name, 'ours', 1_000);
      await Promise.all([replacing, client.query('DO 0'), client.query('DO 0')]);
      assert.equal(await replacing, false);
      await transaction.commit();
      transaction.release();
    });

    test(`${name}: the error says that all connections are busy`, async () => {
      await using pool = open(ports()[1]);
      const store = new MysqlStore(pool.client, { timeout: 300 });
      const taken = await Promise.all([pool.client.getConnection(), pool.client.getConnection()]);
      await assert.rejects(tryAcquire(store, 'busy'), {
        name: 'StoreError',
        message: /: no answer within 300 ms; all connections of the pool are busy$/,
      });
      for (const connection of taken) await connection.release();
    });
  }

  test('mysql2: a pool that refuses to queue has room for the application during a search', async (t) => {
    const pool = mysql2.createPool({ ...address(ports()[2]), waitForConnections: false });
    t.after(() => pool.end());
    await Promise.all([pool.query('DO 0'), pool.query('DO 0')]);
    let [inUse, most] = [0, 0];
    const getConnection = pool.getConnection.bind(pool);
    t.mock.method(pool, 'getConnection', async () => {
      const connection = await getConnection();
      most = Math.max(most, ++inUse);
      for (const end of ['release', 'destroy'] as const) {
        const original = connection[end].bind(connection);
        connection[end] = () => {
          inUse -= 1;
          original();
        };
      }
      return connection;
    });
    await assert.rejects(new MysqlStore(pool).extend('full', 'ours', 1_000), { errno: 1290 });
    assert.equal(most, 1);
  });

  test('mysql2: a connection to a server that has vanished does not keep the process alive', async () => {
    await using proxy = await startProxy(ports()[1]);
    await using pool = pools.mysql2(proxy.port);
    const sockets: Socket[] = [];
    pool.client.on('connection', (connection) => {
      sockets.push((connection as never as { stream: Socket }).stream);
    });
    const store = new MysqlStore(pool.client, { timeout: 500 });
    await pool.client.query('DO 0');
    proxy.silence();
    await assert.rejects(tryAcquire(store, 'alive'), StoreError);
    await eventually('its socket is closed', () => sockets.some((socket) => socket.destroyed));
  });

  test('Knex: after the server has vanished, the pool replaces its dead connections', async () => {
    await using proxy = await startProxy(ports()[1]);
    await using builder = openKnex(proxy.port);
    await assertRecovers(
      (options) => new MysqlStore(builder.ask, options),
      () => proxy.silence(),
    );
  });

  test('another query function: after the server has vanished, the error suggests a pool', async () => {
    const store = new MysqlStore(() => new Promise(() => {}), { timeout: 100 });
    await assert.rejects(tryAcquire(store, 'vanished'), {
      message:
        /: no answer within 100 ms; .* the server may have vanished; .* a pool of mysql2\/promise or mariadb/,
    });
  });
});
