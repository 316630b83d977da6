/** MysqlStore with unusual settings, with locked rows, after crashes of the server, and with a clock set back. */
import assert from 'node:assert/strict';
import type { Socket } from 'node:net';
import { after, describe, test } from 'node:test';
import { inspect } from 'node:util';
import { acquire, StoreError, settled, tryAcquire } from 'dlock-js';
import { type MysqlClient, MysqlStore, schema } from 'dlock-js/mysql';
import knex from 'knex';
import * as mariadb from 'mariadb';
import type { Pool, PoolOptions } from 'mysql2/promise';
import { isTransient } from '../../../../src/cli/transient-errors.js';
import type { Attempt, LockStore } from '../../../../src/store.js';
import { assertFree, eventually, thief } from '../../../../src/testing/fixture.js';
import { openDatabase } from '../../../support/mysql.js';
import { startMysql } from '../../../support/servers.js';

const database = await openDatabase();
after(() => database[Symbol.asyncDispose]());
const { pool, url } = database;
const store = new MysqlStore(pool);
const [[{ isMariaDb }]] = (await pool.query(
  `SELECT VERSION() LIKE '%MariaDB%' AS isMariaDb`,
)) as never as [[{ isMariaDb: number }]];

/** A pool that runs a statement on each new connection. */
function connectWith(statement: string, to = database): Pool {
  const client = to.connect();
  client.pool.on('connection', (connection) => void connection.query(statement));
  return client;
}

const count = async (client: Pool) => {
  const [rows] = await client.query('SELECT id FROM dlock_locks');
  return (rows as unknown[]).length;
};

/** Waits until so many statements wait for a row in the database of this pool. Other tests use the server, too. */
function untilBlocked(client: Pool, statements: number): Promise<void> {
  return eventually('the statements wait', async () => {
    // InnoDB refreshes this table only if nobody has read it for a tenth of a second.
    await client.query('DO SLEEP(0.11)');
    const [rows] = await client.query(`SELECT 1 FROM information_schema.innodb_trx
      JOIN information_schema.processlist ON id = trx_mysql_thread_id
      WHERE db = DATABASE() AND trx_state = 'LOCK WAIT'`);
    return (rows as unknown[]).length >= statements;
  });
}

/** Acquires, extends and releases a lock through the tested store, while another store competes for it. */
async function passThrough(tested: LockStore, name: string, patience = 5_000): Promise<void> {
  const granted = await tested.acquire(name, 'ours', 60_000);
  assert.ok(granted.granted && Number(granted.fence) > 1e15);
  assert.deepEqual(await tested.acquire(name, 'ours', 1_000), granted);
  const theirs = await store.acquire(name, thief, 60_000);
  assert.ok(!theirs.granted && theirs.retryAfter);
  assert.ok(theirs.retryAfter > 30_000 && theirs.retryAfter <= 60_002, `${theirs.retryAfter}`);
  assert.equal((await tested.acquire(name, thief, 60_000, patience)).granted, false);
  for (const ttl of [60_000, 60_000]) assert.equal(await tested.extend(name, 'ours', ttl), true);
  assert.equal(await tested.extend(name, thief, 60_000), false);
  assert.equal(await tested.release(name, thief), false);
  assert.equal(await tested.release(name, 'ours'), true);
  assert.equal(await tested.release(name, 'ours'), false);
  const next = await store.acquire(name, thief, 60_000);
  assert.ok(next.granted && Number(next.fence) > Number(granted.fence));
  assert.equal(await store.release(name, thief), true);
}

describe('mysql: a session', { concurrency: 2 }, () => {
  const everywhere = [
    `sql_mode = ''`,
    `sql_mode = 'TRADITIONAL'`,
    `sql_mode = 'ANSI'`,
    `sql_mode = 'NO_BACKSLASH_ESCAPES'`,
    `sql_mode = 'ANSI_QUOTES,PIPES_AS_CONCAT,HIGH_NOT_PRECEDENCE,NO_UNSIGNED_SUBTRACTION'`,
    'sql_safe_updates = 1',
    `time_zone = '+13:00'`,
    `time_zone = '-11:00'`,
    `collation_connection = 'utf8mb4_general_ci'`,
  ];
  const inMariaDb = [
    `sql_mode = 'ORACLE'`,
    `sql_mode = 'SIMULTANEOUS_ASSIGNMENT'`,
    'innodb_snapshot_isolation = ON',
  ];
  for (const setting of [...everywhere, ...(isMariaDb ? inMariaDb : [])]) {
    test(`with ${setting} can acquire, extend and release locks`, async () => {
      const name = `\\' OR "1" = '1 ${setting}`;
      await using client = connectWith(`SET SESSION ${setting}`);
      await passThrough(new MysqlStore(client), name);
    });
  }

  for (const level of ['READ UNCOMMITTED', 'READ COMMITTED', 'REPEATABLE READ', 'SERIALIZABLE']) {
    test(`at the isolation level ${level} competes for a lock without errors`, async () => {
      await using client = connectWith(`SET SESSION TRANSACTION ISOLATION LEVEL ${level}`);
      const contended = new MysqlStore(client);
      const contend = async (token: string) => {
        for (let round = 0; round < 10; round++) {
          const { granted } = await contended.acquire(level, token, 60_000);
          if (granted) assert.equal(await contended.release(level, token), true);
        }
      };
      await Promise.all(Array.from({ length: 10 }, (_, index) => contend(`contender ${index}`)));
      await passThrough(contended, level);
    });
  }
});

describe('mysql: a client', () => {
  const settings: PoolOptions[] = [
    { supportBigNumbers: true },
    { supportBigNumbers: true, bigNumberStrings: true },
    { flags: ['-FOUND_ROWS'] },
    { namedPlaceholders: true, rowsAsArray: true },
    { dateStrings: true, decimalNumbers: true, multipleStatements: true },
    { nestTables: true, typeCast: false },
    { nestTables: '_', typeCast: (column) => `(${column.string()})` },
    { queryFormat: (text) => text },
  ];
  for (const setting of settings) {
    test(`mysql2 with ${inspect(setting, { breakLength: Infinity })}`, async () => {
      await using client = database.connect(setting);
      await passThrough(new MysqlStore(client), 'settings');
    });
  }

  const { hostname: host, port, pathname } = new URL(url);
  const address = {
    host,
    port: Number(port),
    user: 'root',
    database: pathname.slice(1),
    connectTimeout: 9_000,
  };
  const others: mariadb.PoolConfig[] = [
    { insertIdAsNumber: true },
    { bigIntAsNumber: true, checkNumberRange: true },
    { foundRows: false, typeCast: (column) => `(${column.string()})` },
    { namedPlaceholders: true, rowsAsArray: true, metaAsArray: true },
    { nestTables: true, supportBigNumbers: true, bigNumberStrings: true },
  ];
  for (const setting of others) {
    test(`mariadb with ${inspect(setting, { breakLength: Infinity })}`, async () => {
      const client = mariadb.createPool({ ...address, ...setting });
      await passThrough(new MysqlStore(client), 'settings');
      await client.end();
    });
  }

  test('that returns no valid insertId causes an error, neither a grant nor a refusal', async () => {
    for (const answer of [undefined, {}, [], [[]], { insertId: -1 }, { insertId: 'x' }, 1]) {
      const odd = new MysqlStore(async () => answer);
      await assert.rejects(tryAcquire(odd, 'odd'), StoreError);
    }
    const zero = new MysqlStore(async () => ({ insertId: 0, serverStatus: 2 }));
    await assert.rejects(tryAcquire(zero, 'odd'), /returned 0 as its insertId/);
    const one = new MysqlStore(async () => ({ insertId: 1, serverStatus: 2 }));
    await assert.rejects(one.extend('odd', thief, 1_000), /returned 1 as its insertId/);
  });

  test('needs one round trip for each operation', async () => {
    let trips = 0;
    const counted = new MysqlStore((text, values) => {
      trips += /DELETE|HEX\(id\)|information_schema/.test(text) ? 0 : 1; // without the sweep and the first read
      return pool.query(text, values);
    });
    await passThrough(counted, 'trips', 0);
    assert.equal(trips, 9);
  });
});

describe('mysql: of twenty concurrent requests', () => {
  const stores = Array.from({ length: 4 }, () => new MysqlStore(database.connect()));
  for (const state of ['new', 'released', 'expired']) {
    test(`one gets a lock that is ${state}`, async () => {
      for (let round = 0; round < 5; round++) {
        const name = `${state} ${round}`;
        if (state !== 'new') await store.acquire(name, 'before', state === 'expired' ? 1 : 60_000);
        if (state === 'released') await store.release(name, 'before');
        if (state === 'expired') {
          await eventually('it has expired', async () => !(await store.extend(name, 'before', 1)));
        }
        const attempts = Array.from({ length: 20 }, (_, index) =>
          stores[index % 4]?.acquire(name, `${round}, number ${index}`, 60_000),
        );
        const answers = await Promise.all(attempts);
        assert.equal(answers.filter((answer) => answer?.granted).length, 1, name);
      }
    });
  }
});

test('mysql: the store repeats a statement after a deadlock', async () => {
  let deadlocks = 0;
  await using own = await openDatabase();
  const client = own.connect({ connectionLimit: 20 });
  const seeing = new MysqlStore(async (text, values) => {
    try {
      return await client.query(text, values);
    } catch (error) {
      if ((error as { errno?: number }).errno === 1213) deadlocks += 1;
      throw error;
    }
  });
  await using stranger = await client.getConnection();
  // Transactions that wait for a row, whose INSERT is then rolled back, block each other.
  await eventually('there is a deadlock', async () => {
    await stranger.query('DELETE FROM dlock_locks');
    await stranger.beginTransaction();
    await stranger.query(
      `INSERT INTO dlock_locks (id, holder, ends, fence) VALUES (UNHEX(SHA2('deadly', 256)), REPEAT('x', 32), 0, 0)`,
    );
    const waiting = Array.from({ length: 8 }, (_, index) =>
      seeing.acquire('deadly', `number ${index}`, 60_000),
    );
    await untilBlocked(own.pool, 8);
    await stranger.rollback();
    const answers = await Promise.all(waiting);
    assert.equal(answers.filter(({ granted }) => granted).length, 1);
    return deadlocks > 0;
  });
});

test('mysql: the store repeats a statement after a conflict with another transaction', {
  skip: isMariaDb ? false : 'only MariaDB reports such conflicts (innodb_snapshot_isolation)',
}, async () => {
  await using own = await openDatabase();
  const client = own.connect();
  client.pool.on('connection', (connection) => {
    connection.query('SET SESSION innodb_snapshot_isolation = ON');
    connection.query('SET SESSION TRANSACTION ISOLATION LEVEL SERIALIZABLE');
  });
  const conflicts: unknown[] = [];
  const strict = new MysqlStore((text, values) =>
    client.query(text, values).catch((error) => {
      conflicts.push(error.errno);
      throw error;
    }),
  );
  /** Another transaction changes the row while an operation waits for it. */
  const during = async (operation: () => Promise<unknown>) => {
    await using stranger = await own.pool.getConnection();
    await stranger.beginTransaction();
    await stranger.query('UPDATE dlock_locks SET fence = fence + 1');
    const answer = operation();
    await untilBlocked(own.pool, 1);
    await stranger.commit();
    return answer;
  };
  assert.equal((await strict.acquire('row', 'ours', 60_000)).granted, true);
  const refused = (await during(() => strict.acquire('row', thief, 60_000))) as Attempt;
  assert.equal(refused.granted, false);
  assert.equal(await during(() => strict.extend('row', 'ours', 60_000)), true);
  assert.equal(await during(() => strict.release('row', 'ours')), true);
  assert.deepEqual(conflicts, [1020, 1020, 1020]);
});

test('mysql: while another transaction locks the row, requests time out and have no late effect', {
  timeout: 45_000,
}, async () => {
  await using own = await openDatabase();
  // On MariaDB, the store sets these limits itself.
  const limits = 'SET innodb_lock_wait_timeout = 1, lock_wait_timeout = 1';
  const client = isMariaDb ? own.pool : connectWith(limits, own);
  // Behind a function, only the server ends a statement.
  const blocked = new MysqlStore((text, values) => client.query(text, values), { timeout: 1_000 });
  const lease = await tryAcquire(new MysqlStore(own.pool), 'locked', { ttl: 600_000 });
  assert.ok(lease);
  await using stranger = await own.pool.getConnection();
  await stranger.beginTransaction();
  await stranger.query('SELECT * FROM dlock_locks FOR UPDATE');
  await assert.rejects(tryAcquire(blocked, 'locked'), StoreError);
  // MySQL has a number of its own for the probe, which does not wait. `dlock --wait` must outlast both.
  const isLocked = (error: { errno: number }) =>
    [1205, 3572].includes(error.errno) && isTransient(error);
  await assert.rejects(blocked.extend('locked', lease.token, 60_000), isLocked);
  await assert.rejects(blocked.release('locked', lease.token), isLocked);
  await stranger.rollback();
  await stranger.query('LOCK TABLES dlock_locks READ');
  await assert.rejects(blocked.acquire('locked', thief, 1_000), isLocked);
  await stranger.query('UNLOCK TABLES');
  await settled(blocked);
  assert.equal((await blocked.acquire('locked', thief, 1_000)).granted, false);
  assert.equal(await lease.release(), true);
  await assertFree(blocked, 'locked');
});

test('mysql: the store leaves the time limits of a session unchanged', async () => {
  await using session = await pool.getConnection();
  await assertFree(new MysqlStore(session), 'unchanged');
  const [[kept]] = (await session.query(
    'SELECT @@innodb_lock_wait_timeout AS ours, @@GLOBAL.innodb_lock_wait_timeout AS theirs',
  )) as never as [[{ ours: number; theirs: number }]];
  assert.equal(kept.ours, kept.theirs);
});

test('mysql2: a lock that MySQL grants long after the timeout is released in the end', async () => {
  await using own = await openDatabase();
  const client = own.connect();
  // MySQL reads the time limit for MariaDB as a comment. So remove it here.
  const connect = client.getConnection.bind(client);
  client.getConnection = async () => {
    const connection = await connect();
    const query = connection.query.bind(connection) as unknown as MysqlClient['query'];
    const plain: MysqlClient['query'] = (options, values) =>
      query({ ...options, sql: options.sql.replace(/^\/\*M!.*?\*\//, '') }, values);
    return Object.assign(connection, { query: plain });
  };
  const sockets: Socket[] = [];
  client.pool.on('connection', (each) =>
    sockets.push((each as never as { stream: Socket }).stream),
  );
  const patient = new MysqlStore(client, { timeout: 500 });
  const other = new MysqlStore(own.pool);
  await other.acquire('row', thief, 60_000);
  await other.release('row', thief);
  await using stranger = await own.pool.getConnection();
  await stranger.beginTransaction();
  await stranger.query('SELECT * FROM dlock_locks FOR UPDATE');
  await assert.rejects(tryAcquire(patient, 'row', { ttl: 600_000 }), StoreError);
  // The statements still wait in the server after that.
  await eventually(
    'the acquire and a release are cut off',
    () => sockets.filter(({ destroyed }) => destroyed).length >= 2,
  );
  await stranger.rollback();
  await eventually('it is free', async () => (await other.acquire('row', thief, 60_000)).granted);
});

test('mysql: locks, their expiry and their fences survive a crash of the server', async () => {
  await using server = await startMysql();
  await using own = await openDatabase(server.url);
  const durable = new MysqlStore(own.pool);
  const held = await durable.acquire('kept', 'ours', 600_000);
  const released = await durable.acquire('released', 'ours', 600_000);
  await durable.release('released', 'ours');
  const lease = await acquire(durable, 'renewed', { ttl: 600_000 });
  await server.freeze();
  await server.kill();
  await assert.rejects(tryAcquire(durable, 'kept'), StoreError);
  await server.restart();
  await lease.extend();
  assert.equal(await lease.release(), true);
  const refused = await durable.acquire('kept', thief, 1_000);
  assert.ok(!refused.granted && Number(refused.retryAfter) > 300_000);
  assert.deepEqual(await durable.acquire('kept', 'ours', 1), held);
  assert.equal(await durable.release('kept', 'ours'), true);
  const next = await durable.acquire('released', thief, 60_000);
  assert.ok(next.granted && released.granted);
  assert.ok(Number(next.fence) > Number(released.fence));
});

test('mysql: if the table is missing, the error shows how to create it', async () => {
  const missing = new MysqlStore(pool, { table: 'our_locks' });
  await assert.rejects(tryAcquire(missing, 'import'), (error: Error) => {
    assert.ok(error instanceof StoreError);
    assert.match(
      error.message,
      /there is no table our_locks; .* create it with\nCREATE TABLE `our_locks`/,
    );
    return true;
  });
  await pool.query(schema('our_locks'));
  await using lease = await tryAcquire(missing, 'import');
  assert.ok(lease);
  const { pathname } = new URL(url);
  const named = new MysqlStore(pool, { table: `${pathname.slice(1)}.our_locks` });
  assert.equal(await tryAcquire(named, 'import'), null);
  assert.ok(await tryAcquire(store, 'import'));
});

test('mysql: with ifNotExists, a migration can run again', async () => {
  const table = 'migrated';
  for (const _ of ['creates', 'skips']) await pool.query(schema({ table, ifNotExists: true }));
  await assertFree(new MysqlStore(pool, { table }), 'import');
  await assert.rejects(pool.query(schema({ table })), /already exists/);
});

test('mysql: with Knex, the error has the reason without the statement', async () => {
  const builder = knex({ client: 'mysql2', connection: url, pool: { min: 1, max: 1 } });
  await builder.raw('SET SESSION TRANSACTION READ ONLY');
  const readOnly = new MysqlStore((text, values) => builder.raw(text, values as never));
  await assert.rejects(tryAcquire(readOnly, 'import'), {
    message: /^The store failed to acquire lock "import": Cannot execute statement in a READ ONLY/,
  });
  await builder.destroy();
});

test('mysql: invalid table names and options are refused', () => {
  for (const table of ['', 'a b', 'a`b', 'a.b.c', '.a', 'a'.repeat(65), 'é']) {
    assert.throws(() => new MysqlStore(pool, { table }), {
      name: 'RangeError',
      message: /^table of/,
    });
    assert.throws(() => schema(table), RangeError);
  }
  assert.throws(() => new MysqlStore(pool, { table: 1 as never }), TypeError);
  assert.throws(() => new MysqlStore(pool, { prefix: 'a' } as never), {
    message: /Unknown option "prefix" of MysqlStore: it takes ttl, timeout, owner, table/,
  });
});

test('mysql: when the clock is set back, released locks stay free, and fences still grow', async () => {
  const before = await store.acquire('set back', thief, 60_000);
  await store.release('set back', thief);
  const past = new MysqlStore(connectWith('SET SESSION timestamp = UNIX_TIMESTAMP() - 36000'));
  const after = await past.acquire('set back', 'ours', 60_000);
  assert.ok(before.granted && after.granted);
  assert.ok(Number(after.fence) > Number(before.fence));
  assert.equal(await past.release('set back', 'ours'), true);
});

test('mysql: a release starts a sweep, which removes rows that were unused for a day', async () => {
  await using swept = await openDatabase();
  const past = (seconds: number) =>
    new MysqlStore(connectWith(`SET timestamp = UNIX_TIMESTAMP() - ${seconds}`, swept));
  const dayAgo = past(86_500);
  const hourAgo = past(3_600);
  for (let index = 0; index < 40; index++) {
    await dayAgo.acquire(`expired ${index}`, thief, 1_000);
    await dayAgo.acquire(`released ${index}`, thief, 30 * 86_400_000);
    await dayAgo.release(`released ${index}`, thief);
  }
  await dayAgo.acquire('held for long', thief, 30 * 86_400_000);
  await hourAgo.acquire('of today', thief, 1_000);
  const sweeping = new MysqlStore(swept.pool);
  await sweeping.acquire('now', thief, 60_000);
  assert.equal(await count(swept.pool), 83);
  await sweeping.release('now', thief);
  await eventually('they are removed', async () => (await count(swept.pool)) === 3);
  assert.equal((await sweeping.acquire('held for long', 'ours', 1_000)).granted, false);
});

test('mysql: a ttl above the maximum is refused before any request', async () => {
  assert.equal(store.maxTtl, 10 ** 12 - 1);
  await using lease = await tryAcquire(store, 'longest', { ttl: store.maxTtl });
  assert.ok(lease);
  const refused = await store.acquire('longest', thief, 1_000);
  assert.ok(!refused.granted && Number(refused.retryAfter) > 10 ** 12 - 60_000);
  await assert.rejects(tryAcquire(store, 'longest', { ttl: 10 ** 12 }), RangeError);
});
