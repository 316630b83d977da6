/** Servers and clients quote tokens in their errors. No field of the error that the caller gets has a whole one. */
import assert from 'node:assert/strict';
import { chmodSync, readdirSync, rmSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { after, describe, test } from 'node:test';
import { pathToFileURL } from 'node:url';
import { inspect } from 'node:util';
import { acquire, type LockStore, once, StoreError, tryAcquire } from 'dlock-js';
import { FileStore } from 'dlock-js/file';
import { MongoStore } from 'dlock-js/mongodb';
import { MysqlStore } from 'dlock-js/mysql';
import { PostgresStore, schema } from 'dlock-js/postgres';
import { QuorumStore } from 'dlock-js/quorum';
import knex from 'knex';
import { MongoClient } from 'mongodb';
import pg from 'pg';
import postgres from 'postgres';
import { clients, connected, type OpeningClient } from '../../../support/clients.js';
import { dlock } from '../../../support/command.js';
import { openDatabase } from '../../../support/mysql.js';
import { temporaryDirectory } from '../../../support/servers/directories.js';
import { startMongodbAlone, withoutMongodb } from '../../../support/servers/mongodb.js';
import { startPostgres } from '../../../support/servers/postgres.js';
import { startRedis } from '../../../support/servers.js';

/** The beginning of the token must be there: otherwise the error would not have quoted it. */
function assertShortened(shown: string, token: string): void {
  assert.ok(shown.includes(`${token.slice(0, 8)}...`), shown);
  assert.ok(!shown.includes(token.slice(0, 9)), shown);
}

const allFields = (error: unknown) =>
  inspect(error, { depth: null, showHidden: true, maxStringLength: null, maxArrayLength: null });

/** Takes a lock, lets `spoil` make the server refuse changes, and looks at the error of an extension. */
async function assertHidden(store: LockStore, name: string, spoil: () => unknown): Promise<void> {
  const lease = await acquire(store, name, { renew: false });
  await spoil();
  const error = await lease.extend(60_000).catch((error) => error);
  assert.ok(error instanceof StoreError);
  assertShortened(allFields(error), lease.token);
}

describe('Redis quotes the arguments of a command that it does not know', async () => {
  const server = await startRedis(['--rename-command', 'EVALSHA', '']);
  after(() => server.stop());
  // GLIDE sends no EVALSHA.
  const { 'memcache-client': _, glide: __, ...toRedis } = clients;
  /** From then on, the store sends this script by its digest. */
  const extendOnce = (store: LockStore) => () => store.extend('other', 'token', 1_000);

  for (const [name, open] of Object.entries(toRedis)) {
    test(name, async () => {
      await using client = await connected<OpeningClient>(open(server.url));
      const store = client.createStore({ prefix: '', owner: false });
      await assertHidden(store, name, extendOnce(store));
    });
  }

  test('a quorum', async () => {
    await using client = await connected(clients['ioredis 6'](server.url));
    const members = ['a', 'b', 'c'].map((prefix) => client.createStore({ prefix, owner: false }));
    const store = new QuorumStore(members);
    await assertHidden(store, 'q', () =>
      Promise.all(members.map((member) => extendOnce(member)())),
    );
  });
});

describe('PostgreSQL quotes the row that fails a constraint', async () => {
  const server = await startPostgres();
  const pool = new pg.Pool({ connectionString: server.url });
  const sql = postgres(server.url);
  const builder = knex({ client: 'pg', connection: server.url });
  after(async () => {
    await Promise.all([pool.end(), sql.end(), builder.destroy()]);
    await server.stop();
  });
  const createTable = async (table: string) => {
    await pool.query(schema(table));
    return () => pool.query(`ALTER TABLE ${table} ADD CHECK (false) NOT VALID`);
  };
  const throughKnex = (text: string, values: unknown[]) =>
    builder.raw(text.replace(/\$\d+/g, '?'), values as string[]);

  for (const [table, client] of Object.entries({ pg: pool, postgres: sql, knex: throughKnex })) {
    test(table, async () => {
      const spoil = await createTable(table);
      await assertHidden(new PostgresStore(client, { table }), 'import', spoil);
    });
  }

  test('recordIn', async () => {
    await createTable('recorded');
    const store = new PostgresStore(pool, { table: 'recorded' });
    let token = '';
    const run = once(store, 'import', '2026-12-25', (_, { recordIn }) =>
      recordIn(async (_text, values) => {
        if (values.length === 0) return [];
        token = `${values.find((value) => /^[0-9a-f]{32}$/.test(`${value}`))}`;
        return pool.query('SELECT $1::int', [token]);
      }),
    );
    const error = await run.catch((error) => error);
    assert.ok(error instanceof pg.DatabaseError);
    assertShortened(allFields(error), token);
  });
});

test('mysql2 quotes the statement, which has only a hash of the token', async () => {
  await using database = await openDatabase();
  const lease = await acquire(new MysqlStore(database.pool), 'import', { renew: false });
  await database.pool.query('DROP TABLE dlock_locks');
  const shown = allFields(await lease.extend().catch((error) => error));
  assert.match(shown, /sql: .*UPDATE/);
  assert.ok(!shown.includes(lease.token.slice(0, 9)), shown);
});

test('MongoDB quotes the value that fails a validator', { skip: withoutMongodb }, async () => {
  await using server = await startMongodbAlone();
  await using client = new MongoClient(server.url);
  const spoil = () => client.db().command({ collMod: 'locks', validator: { token: 'none' } });
  await assertHidden(new MongoStore(client.db().collection('locks')), 'import', spoil);
});

describe('the file system quotes the name of the state', () => {
  test('of a directory that cannot be written', async (t) => {
    const directory = temporaryDirectory();
    t.after(() => process.seteuid?.(process.getuid?.() ?? 0));
    await assertHidden(new FileStore(directory), 'import', () => {
      for (const path of [directory, join(directory, 'import')]) chmodSync(path, 0o555);
      t.after(() => [directory, join(directory, 'import')].map((path) => chmodSync(path, 0o700)));
      // Root may write anyway.
      if (process.getuid?.() === 0) process.seteuid?.(65_534);
    });
  });

  test('to dlock --break', async () => {
    const directory = temporaryDirectory();
    const lease = await tryAcquire(new FileStore(directory), 'import', { renew: false });
    const state = join(directory, 'import', `${readdirSync(join(directory, 'import'))[0]}`);
    rmSync(state);
    symlinkSync(state, state);
    const { stderr } = await dlock(['--break', 'import'], { store: pathToFileURL(directory).href });
    assertShortened(`${stderr}`, `${lease?.token}`);
  });
});
