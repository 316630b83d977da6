/** What `checkStore` finds on MySQL or MariaDB, and their clients. */
import assert from 'node:assert/strict';
import { after, describe, test } from 'node:test';
import { tryAcquire } from 'dlock-js';
import { MysqlStore, schema } from 'dlock-js/mysql';
import { openStore } from 'dlock-js/open';
import { createPool as createMariadbPool } from 'mariadb';
import { createConnection, createPool, type PoolOptions } from 'mysql2/promise';
import { eventually } from '../../../src/testing/fixture.js';
import { passOn, startProxy } from '../../support/proxy/proxy.js';
import { startMysql } from '../../support/servers.js';
import { assertFinds, assertUnsafe, type Expected, startBalancer, withPort } from './findings.js';

const settings = '--innodb-flush-log-at-trx-commit=1 --innodb-lock-wait-timeout=1 --log-bin=log';
const start = (id: number) =>
  startMysql([...settings.split(' '), `--server-id=${id}`], { onHost: true });
const [server, other] = await Promise.all([start(1), start(2)]);
after(() => Promise.all([server.stop(), other.stop()]));
const table = schema();

/** Resolves to the rows of the last statement. */
async function run(url: string, ...statements: string[]) {
  await using connection = await createConnection(url);
  let rows: unknown;
  for (const statement of statements) [rows] = await connection.query(statement);
  return rows as Record<string, unknown>[];
}

const [{ version } = {}] = await run(server.url, 'SELECT @@version AS version');
const isMariadb = `${version}`.includes('MariaDB');

let databases = 0;

/** Resolves to the URL of a new database, in which these statements have run. */
async function databaseWith(...statements: string[]): Promise<string> {
  const name = `db${++databases}`;
  await run(server.url, `CREATE DATABASE ${name}`, `USE ${name}`, ...statements);
  return `${server.url}/${name}`;
}

let users = 0;

/** Resolves to the URL of a new user with the permissions of the manual. */
async function asUser(url: string, rights = 'SELECT, INSERT, UPDATE, DELETE ON dlock_locks') {
  const user = `user${++users}`;
  await run(url, `CREATE USER ${user}`, `GRANT ${rights} TO ${user}`);
  return url.replace('root', user);
}

const poolAt = (uri: string, options?: PoolOptions) => createPool({ uri, ...options });
const oneConnection = { 'one-connection': /dlock --check/ };
/** What a user with the permissions of the manual is told. */
const hiddenRole: Expected = isMariadb ? {} : { 'settings-unread': /replication_applier_status/ };
const trigger = 'CREATE TRIGGER touch BEFORE UPDATE ON dlock_locks FOR EACH ROW SET @touched = 1';

const tables: [what: string, statements: string[], Expected][] = [
  ['is as schema() makes it', [table], {}],
  ['has no key', [table.replace('PRIMARY KEY', '')], { 'table-definition': /primary key/ }],
  [
    'has an AUTO_INCREMENT column',
    [table, 'ALTER TABLE dlock_locks ADD n INT AUTO_INCREMENT UNIQUE'],
    { 'table-definition': /AUTO_INCREMENT/ },
  ],
  ['has a trigger', [table, trigger], { 'table-definition': /trigger on UPDATE/ }],
  ['has too small a column', [table.replace(/ends +BIGINT/, 'ends INT')], { 'locks-fail': /ends/ }],
  ['is in memory', [table.replace('InnoDB', 'MEMORY')], { durability: /InnoDB/ }],
];

describe('the table', { concurrency: 4 }, () => {
  for (const [what, statements, expected] of tables) {
    test(what, async () => {
      await assertFinds(await databaseWith(...statements), expected);
    });
  }

  test('gives a user with the permissions of the manual no false alarm', async () => {
    const url = await asUser(await databaseWith(table));
    await assertFinds(url, hiddenRole);
    if (isMariadb) return;
    const status = 'performance_schema.replication_applier_status';
    const { username } = new URL(url);
    await run(server.url, `GRANT CREATE ON *.* TO ${username}`);
    await assertFinds(url, hiddenRole);
    await run(server.url, `GRANT SELECT ON ${status} TO ${username}`);
    await assertFinds(url, {});
  });

  test('has a trigger, which MySQL hides from such a user', async () => {
    const url = await asUser(await databaseWith(table, trigger));
    await assertFinds(
      url,
      isMariadb ? { 'table-definition': /trigger/ } : { ...hiddenRole, 'locks-fail': /trigger/ },
    );
  });

  test('is missing, and stays so, even for a store that has created it before', async () => {
    const url = await databaseWith();
    const notCreated = { 'not-created': /no table dlock_locks/ };
    await assertFinds(url, notCreated);
    await assertFinds(url, { 'table-missing': /no table/ }, { createTable: false });
    await using store = await openStore(url);
    await (await tryAcquire(store, 'import'))?.release();
    await store.settled?.();
    await run(url, 'DROP TABLE dlock_locks');
    await assertFinds(store, notCreated);
    assert.deepEqual(await run(url, 'SHOW TABLES'), []);
  });

  test('is forbidden to the user', async () => {
    const url = await databaseWith(table, 'CREATE TABLE orders (id int)');
    await assertFinds(await asUser(url, 'SELECT ON orders'), {
      ...hiddenRole,
      'table-missing': /permissions/,
    });
  });
});

describe('the client', { concurrency: 4 }, () => {
  test('is a pool of mysql2 or mariadb', async () => {
    const url = await databaseWith(table);
    await using sound = poolAt(url);
    await assertFinds(new MysqlStore(sound), oneConnection);
    await using impatient = poolAt(url, { waitForConnections: false });
    await assertFinds(new MysqlStore(impatient), {
      ...oneConnection,
      'client-setting': /waitForConnections/,
    });
    const pool = createMariadbPool(`${url.replace('mysql', 'mariadb')}?connectionLimit=2`);
    await using _pool = { [Symbol.asyncDispose]: () => pool.end() };
    await assertFinds(new MysqlStore(pool), oneConnection);
  });

  test("is a function, which may hide the server's status", async () => {
    await using pool = poolAt(await databaseWith(table));
    const store = new MysqlStore((text, values) => pool.query(text, values));
    await assertFinds(store, oneConnection);
    const hiding = new MysqlStore(async (text, values) => {
      const [result] = await pool.query(text, values);
      return Array.isArray(result) ? result : { insertId: Object(result).insertId };
    });
    await assertFinds(hiding, { ...oneConnection, 'settings-unread': /query function/ });
  });

  test('is a function that commits each statement, which needs allowTransaction', async () => {
    await using pool = poolAt(await databaseWith(table));
    const query = async (text: string, values: unknown[]) => {
      await using connection = await pool.getConnection();
      await connection.beginTransaction();
      return await connection.query(text, values).finally(() => connection.commit());
    };
    await assertFinds(new MysqlStore(query), { uncommitted: /open transaction/ });
    const allowing = new MysqlStore(query, { allowTransaction: true });
    await assertFinds(allowing, { ...oneConnection, 'settings-unread': /allowTransaction/ });
  });

  for (const [statement, message] of [
    ['BEGIN', /open transaction/],
    ['SET autocommit = 0', /autocommit/],
  ] as const) {
    test(`has sent ${statement}`, async () => {
      await using connection = await createConnection(await databaseWith(table));
      await connection.query(statement);
      await assertFinds(new MysqlStore(connection), { uncommitted: message });
    });
  }
});

describe('the server', async () => {
  const [url, otherUrl] = [`${server.url}/app`, `${other.url}/app`];
  for (const each of [server, other]) {
    const grant = 'GRANT SELECT, INSERT, UPDATE, DELETE ON dlock_locks TO app';
    await run(each.url, 'CREATE DATABASE app', 'USE app', table, 'CREATE USER app', grant);
  }

  test('is one of two behind an address', async () => {
    await using balancer = await startBalancer([server, other]);
    await assertFinds(withPort(url, balancer), { 'several-servers': /got a lock/ });
  });

  test('has autocommit off, and the check leaves no transaction open', async (t) => {
    await run(otherUrl, 'SET GLOBAL autocommit = 0');
    t.after(() => run(otherUrl, 'SET GLOBAL autocommit = 1'));
    await using connection = await createConnection(otherUrl);
    await assertFinds(new MysqlStore(connection), { uncommitted: /autocommit/ });
    await connection.query('SET TRANSACTION READ WRITE'); // fails in a transaction
  });

  test('does not flush commits', async (t) => {
    await run(otherUrl, 'SET GLOBAL innodb_flush_log_at_trx_commit = 0');
    t.after(() => run(otherUrl, 'SET GLOBAL innodb_flush_log_at_trx_commit = 1'));
    await assertFinds(otherUrl, { durability: /innodb_flush_log_at_trx_commit = 0/ });
  });

  for (const [when, readingsBefore] of [
    ['before the check', 0],
    ['during the check', 1],
  ] as const) {
    test(`has become read-only, and the address moves to the next primary ${when}`, async () => {
      const servers = [other];
      await using balancer = await startBalancer(servers);
      let readings = 0;
      // Only the first statement of a reading has this text.
      await using proxy = await startProxy(balancer.port, (link) => {
        link.client.on('data', (bytes) => {
          if (bytes.includes('UUID()') && readings++ === readingsBefore) servers[0] = server;
        });
        passOn(link);
      });
      await using pool = poolAt(withPort(url.replace('root', 'app'), proxy));
      await pool.query('DO 0');
      await run(otherUrl, 'SET GLOBAL read_only = 1');
      const all = { ...oneConnection, ...hiddenRole, unsteady: /replica/ };
      const { location } = await assertFinds(new MysqlStore(pool), all);
      assert.equal(location, (await assertFinds(url, {})).location);
    });
  }

  test('is read-only, and gets no write from a user who could write', async () => {
    await run(otherUrl, 'SET GLOBAL read_only = 1', 'DELETE FROM dlock_locks');
    await using balancer = await startBalancer([server, other]);
    await Promise.all([
      assertFinds(otherUrl.replace('root', 'app'), { replica: /read-only/ }),
      assertFinds(otherUrl, { 'possible-replica': /tried no lock/ }),
      assertFinds(withPort(url, balancer), { replica: /Some connections/ }),
    ]);
    assert.deepEqual(await run(otherUrl, 'SELECT * FROM dlock_locks'), []);
    await run(otherUrl, 'CREATE TABLE copy AS SELECT * FROM dlock_locks');
    await assertUnsafe(`${otherUrl}?table=copy`, { 'table-definition': /primary key/ });
  });

  test('replicates, with or without read_only', async () => {
    const word = isMariadb ? 'MASTER' : 'SOURCE';
    const [{ File, Position } = {}] = await run(
      url,
      isMariadb ? 'SHOW MASTER STATUS' : 'SHOW BINARY LOG STATUS',
    );
    const source = `X_HOST = '127.0.0.1', X_PORT = ${server.port}, X_USER = 'root', X_LOG_FILE = '${File}', X_LOG_POS = ${Position}`;
    await run(
      otherUrl,
      'SET GLOBAL read_only = 0',
      `CHANGE ${isMariadb ? word : 'REPLICATION SOURCE'} TO ${source.replaceAll('X_', `${word}_`)}`,
      'START REPLICA',
    );
    await run(url, 'CREATE TABLE copied (id int)');
    const replicates = async () => (await run(otherUrl, "SHOW TABLES LIKE 'copied'")).length > 0;
    await eventually('the server replicates', replicates, 60_000);
    await assertFinds(otherUrl, { 'possible-replica': /Replication/ });
    await run(otherUrl, 'SET GLOBAL read_only = 1');
    await Promise.all([assertFinds(otherUrl, { replica: /replica/ }), assertFinds(url, {})]);
  });

  test('replicates over a named connection', async () => {
    const source = `X_HOST = '127.0.0.1', X_PORT = ${server.port}, X_USER = 'root', X_DELAY = 3600`;
    const change = isMariadb
      ? `CHANGE MASTER 'main' TO ${source.replaceAll('X_', 'MASTER_')}`
      : `CHANGE REPLICATION SOURCE TO ${source.replaceAll('X_', 'SOURCE_')} FOR CHANNEL 'main'`;
    const start = isMariadb ? "START REPLICA 'main'" : "START REPLICA FOR CHANNEL 'main'";
    await run(
      otherUrl,
      'STOP REPLICA',
      'RESET REPLICA ALL',
      'SET GLOBAL read_only = 0',
      change,
      start,
    );
    await assertFinds(otherUrl, { 'possible-replica': /Replication/ });
  });

  test('has a word for read_only, as from MariaDB 12 on', async () => {
    await run(otherUrl, 'SET GLOBAL read_only = 1');
    await using pool = poolAt(otherUrl);
    const asWord = (text: string) =>
      text.replace('@@read_only', "IF(CONCAT($&) IN ('0', 'OFF'), 'OFF', 'ON')");
    const store = new MysqlStore((text, values) => pool.query(asWord(text), values));
    await assertUnsafe(store, { replica: /replica/ });
  });
});
