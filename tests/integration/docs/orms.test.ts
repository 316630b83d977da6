/**
 * What docs/orms.md says about transactions and schema tools, with the real libraries. Its recipes also run
 * in the store.test.ts of each SQL store, and in examples/tests/prisma.test.ts.
 */
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { existsSync, readFileSync } from 'node:fs';
import { mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { after, describe, test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { MikroORM as MysqlOrm } from '@mikro-orm/mysql';
import { MikroORM as PostgresOrm } from '@mikro-orm/postgresql';
import { createNamespace } from 'cls-hooked';
import { acquire, type LockStore, once, settled, tryAcquire } from 'dlock-js';
import { MysqlStore } from 'dlock-js/mysql';
import { openStore } from 'dlock-js/open';
import { PostgresStore, schema } from 'dlock-js/postgres';
import { drizzle as onMysql } from 'drizzle-orm/mysql2';
import { drizzle as onPostgres } from 'drizzle-orm/node-postgres';
import { type SQL, sql } from 'drizzle-orm/sql';
import { transformSync } from 'esbuild';
import { execa } from 'execa';
import { CompiledQuery } from 'kysely';
import { createPool } from 'mysql2/promise';
import { Pool } from 'pg';
import { DataTypes, Sequelize } from 'sequelize';
import { DataSource, EntitySchema } from 'typeorm';
import {
  addTransactionalDataSource,
  deleteDataSourceByName,
  initializeTransactionalContext,
  runInTransaction,
} from 'typeorm-transactional';
import { eventually, thief } from '../../../src/testing/fixture.js';
import { openDatabase } from '../../support/mysql.js';
import { temporaryDirectory } from '../../support/servers/directories.js';
import { startPgBouncer } from '../../support/servers/pgbouncer.js';
import { sharedPostgres } from '../../support/servers/postgres.js';
import { rememberWarnings } from '../../support/warnings.js';
import { mysqlRecipe, postgresRecipe, settingOf } from './orm-recipes.js';

const packages = fileURLToPath(new URL('../../node_modules', import.meta.url));
const warnings = rememberWarnings();
const hasWarned = () => warnings.some(({ code }) => code === 'DLOCK_UNCOMMITTED');

initializeTransactionalContext();
Sequelize.useCLS(createNamespace('orms'));

const admin = new Pool({ connectionString: await sharedPostgres() });
after(() => admin.end());

/** A whole database for one test, since schema tools drop what they find. It has the table of the locks. */
interface Database extends AsyncDisposable {
  readonly type: 'postgres' | 'mysql';
  readonly url: string;
  /** A store on a pool that no ORM uses. */
  readonly store: LockStore;
  readonly recipe: typeof postgresRecipe;
}

async function openPostgres(): Promise<Database> {
  const name = `dlock_${randomUUID().replaceAll('-', '_')}`;
  await admin.query(`CREATE DATABASE ${name}`);
  const url = new URL(await sharedPostgres());
  url.pathname = name;
  const pool = new Pool({ connectionString: url.href });
  await pool.query(schema());
  const store = new PostgresStore(pool);
  const close = async () => {
    await settled(store);
    await pool.end();
    await admin.query(`DROP DATABASE ${name}`);
  };
  return {
    type: 'postgres',
    url: url.href,
    store,
    recipe: postgresRecipe,
    [Symbol.asyncDispose]: close,
  };
}

async function openPooled(): Promise<Database> {
  const database = await openPostgres();
  const url = new URL(database.url);
  const bouncer = await startPgBouncer(Number(url.port));
  url.port = `${bouncer.port}`;
  const close = () => bouncer.stop().then(database[Symbol.asyncDispose]);
  return { ...database, url: url.href, [Symbol.asyncDispose]: close };
}

async function openMysql(): Promise<Database> {
  const database = await openDatabase();
  const store = new MysqlStore(database.pool);
  const close = async () => {
    await settled(store);
    await database[Symbol.asyncDispose]();
  };
  return {
    type: 'mysql',
    url: database.url,
    store,
    recipe: mysqlRecipe,
    [Symbol.asyncDispose]: close,
  };
}

/** An ORM that finds the current transaction in the async context. */
interface Orm extends AsyncDisposable {
  /** A store whose query function does nothing to stay out of the transaction. */
  readonly plain: LockStore;
  /** The store from the page's recipe. */
  readonly recipe: LockStore;
  transaction(work: () => Promise<unknown>): Promise<unknown>;
  /** Resolves to the rows. */
  query(text: string): Promise<unknown[]>;
}

async function openTypeOrm({ type, url, recipe }: Database): Promise<Orm> {
  const dataSource = addTransactionalDataSource(await new DataSource({ type, url }).initialize());
  const store = recipe('TypeORM', { dataSource });
  return {
    plain: store,
    recipe: store,
    transaction: (work) => runInTransaction(work),
    query: (text) => dataSource.query(text),
    async [Symbol.asyncDispose]() {
      deleteDataSourceByName('default');
      await dataSource.destroy();
    },
  };
}

async function openSequelize({ type, url, recipe }: Database): Promise<Orm> {
  const sequelize = new Sequelize(url, { logging: false });
  return {
    plain:
      type === 'postgres'
        ? new PostgresStore((text, bind) => sequelize.query(text, { bind }))
        : new MysqlStore((text, replacements) => sequelize.query(text, { replacements })),
    recipe: recipe('Sequelize', { sequelize }),
    transaction: (work) => sequelize.transaction(work),
    query: async (text) => (await sequelize.query(text))[0],
    [Symbol.asyncDispose]: () => sequelize.close(),
  };
}

function connectMikroOrm({ type, url }: Database, setting: object = {}) {
  const options = { clientUrl: url, discovery: { warnWhenNoEntities: false }, ...setting };
  return type === 'postgres' ? PostgresOrm.init(options) : MysqlOrm.init(options);
}

async function openMikroOrm(database: Database): Promise<Orm> {
  const orm = await connectMikroOrm(database);
  await orm.connect();
  const db = orm.em.getConnection('write').getClient();
  return {
    plain:
      database.type === 'postgres'
        ? new PostgresStore((text, values) => orm.em.execute(text.replace(/\$\d+/g, '?'), values))
        : new MysqlStore((text, values) =>
            orm.em.getKysely().executeQuery(CompiledQuery.raw(text, values)),
          ),
    recipe: database.recipe('MikroORM', { orm, db, CompiledQuery }),
    transaction: (work) => orm.em.fork().transactional(work),
    query: (text) => orm.em.execute(text),
    [Symbol.asyncDispose]: () => orm.close(),
  };
}

const orms = {
  'typeorm-transactional': openTypeOrm,
  'Sequelize with CLS': openSequelize,
  MikroORM: openMikroOrm,
};

/** Rejects with "rolled back" after the work has succeeded. */
function rollBack(orm: Orm, work: () => Promise<unknown>): Promise<unknown> {
  return orm.transaction(async () => {
    await work();
    throw new Error('rolled back');
  });
}

/** Takes a lock in a transaction that is rolled back, and then lets another client try it. */
async function holdersAfterRollback({ url }: Database, orm: Orm, store: LockStore) {
  await using other = await openStore(url);
  const leases: Awaited<ReturnType<typeof tryAcquire>>[] = [];
  const take = async () => {
    leases.push(await tryAcquire(store, 'import'));
    await settled(store); // background work must not outlast the transaction
  };
  await assert.rejects(rollBack(orm, take), /^Error: rolled back$/);
  assert.ok(leases[0]?.held);
  leases.push(await tryAcquire(other, 'import'));
  const holders = leases.filter((lease) => lease?.held).length;
  for (const lease of leases) await lease?.release();
  await settled(store);
  return holders;
}

async function createCounter(orm: Orm) {
  await orm.query('CREATE TABLE counter (total int)');
  await orm.query('INSERT INTO counter VALUES (0)');
  const read = async () => Number(Object((await orm.query('SELECT total FROM counter'))[0]).total);
  const write = (total: number) => orm.query(`UPDATE counter SET total = ${total}`);
  return { read, write, increment: async () => write((await read()) + 1) };
}

interface Drizzle {
  transaction(
    work: (tx: { execute(query: SQL): Promise<unknown> }) => Promise<void>,
  ): Promise<void>;
  readonly $client: { end(): Promise<void> };
}

/** The function `statement` of docs/exactly-once.md. For MySQL, the page replaces its call of `split`. */
function drizzleRecipe(type: Database['type']): (text: string, values: unknown[]) => SQL {
  const page = readFileSync(new URL('../../../docs/exactly-once.md', import.meta.url), 'utf8');
  const [shown] = /^function statement\(.*?^\}$/ms.exec(page) ?? [];
  const [ofPostgres, ofMysql] = page.match(/text\.split\(.*?\)/g) ?? [];
  assert.ok(shown && ofPostgres && ofMysql, 'docs/exactly-once.md has no recipe for Drizzle');
  const code = type === 'postgres' ? shown : shown.replace(ofPostgres, ofMysql);
  return new Function('sql', `return ${transformSync(code, { loader: 'ts' }).code}`)(sql);
}

function openDrizzle({ type, url }: Database) {
  const db: Drizzle = type === 'postgres' ? onPostgres(url) : onMysql({ client: createPool(url) });
  const statement = drizzleRecipe(type);
  return { db, statement, [Symbol.asyncDispose]: () => db.$client.end() };
}

const schemaTools = {
  async 'drizzle-kit'({ type, url }: Database, setting: object) {
    await mkdir(join(packages, '.cache'), { recursive: true });
    const cwd = temporaryDirectory(join(packages, '.cache'));
    const dialect = type === 'postgres' ? 'postgresql' : 'mysql';
    const config = { dialect, schema: './schema.js', dbCredentials: { url }, ...setting };
    await writeFile(join(cwd, 'schema.js'), '');
    await writeFile(join(cwd, 'drizzle.config.json'), JSON.stringify(config));
    const program = join(packages, 'drizzle-kit/bin.cjs');
    const { stdout } = await execa(process.execPath, [program, 'push', '--force'], { cwd });
    // It also ends with code 0 after some errors.
    assert.match(stdout, /Changes applied|No changes detected/);
  },
  async MikroORM(database: Database, setting: object) {
    const orm = await connectMikroOrm(database, setting);
    await orm.schema.update().finally(() => orm.close());
  },
};

/** Takes a lock and finishes a period. After `deploy`, it asks for both again. */
async function acrossDeployment({ url, store }: Database, deploy: () => Promise<unknown>) {
  let runs = 0;
  await once(store, 'report', '2026-11-24', () => runs++);
  const first = await acquire(store, 'import', { ttl: '10m' });
  await settled(store);
  await deploy();
  await using opened = await openStore(url);
  await once(opened, 'report', '2026-11-24', () => runs++);
  await using second = await tryAcquire(opened, 'import');
  const holders = [first, second].filter((lease) => lease?.held).length;
  await first.release();
  return { runs, holders };
}

const servers = { PostgreSQL: openPostgres, PgBouncer: openPooled, MySQL: openMysql };

for (const [server, open] of Object.entries(servers)) {
  for (const [library, openOrm] of Object.entries(orms)) {
    describe(`${server}, ${library}`, () => {
      test('a separate pool and openStore stay out of the transaction', async () => {
        await using database = await open();
        await using orm = await openOrm(database);
        await using opened = await openStore(database.url);
        assert.equal(await holdersAfterRollback(database, orm, database.store), 1);
        assert.equal(await holdersAfterRollback(database, orm, opened), 1);
        assert.equal(hasWarned(), false);
      });

      test('a plain query function joins the transaction, and is refused', async () => {
        await using database = await open();
        await using orm = await openOrm(database);
        const refusal = { name: 'StoreError', message: /open transaction.*pool of its own/ };
        await assert.rejects(
          orm.transaction(() => tryAcquire(orm.plain, 'import')),
          refusal,
        );
        await using _outside = await acquire(orm.plain, 'import');
      });

      // The recipe for TypeORM is the plain function.
      if (openOrm !== openTypeOrm) {
        test('the recipe stays out of the transaction', async () => {
          await using database = await open();
          await using orm = await openOrm(database);
          assert.equal(await holdersAfterRollback(database, orm, orm.recipe), 1);
          assert.equal(hasWarned(), false);
        });
      }

      test('a lock around the transaction loses no update', async () => {
        await using database = await open();
        await using orm = await openOrm(database);
        const counter = await createCounter(orm);
        const increment = async () => {
          await using _lease = await acquire(database.store, 'counter');
          await orm.transaction(counter.increment);
        };
        await Promise.all(Array.from({ length: 5 }, increment));
        assert.equal(await counter.read(), 5);
      });
    });
  }

  describe(`${server}, inside a transaction`, () => {
    test('a lock lets the next holder overwrite an update', async () => {
      await using database = await open();
      await using orm = await openSequelize(database);
      const counter = await createCounter(orm);
      let reads = 0;
      const increment = async () => {
        const lease = await acquire(database.store, 'counter');
        const total = await counter.read();
        reads++;
        await counter.write(total + 1);
        await lease.release();
        await eventually('both have read before a commit', () => reads === 2);
      };
      await Promise.all([orm.transaction(increment), orm.transaction(increment)]);
      assert.equal(await counter.read(), 1);
    });

    test('once stays done after a rollback, unlike once around the transaction', async () => {
      await using database = await open();
      await using orm = await openSequelize(database);
      const { increment, read } = await createCounter(orm);
      const run = (name: string, work: () => unknown) =>
        once(database.store, name, '2026-11-24', work);
      await assert.rejects(
        rollBack(orm, () => run('inside', increment)),
        /rolled back/,
      );
      assert.deepEqual(await run('inside', increment), { ran: false, reason: 'done' });
      assert.equal(await read(), 0);
      await assert.rejects(
        run('around', () => rollBack(orm, increment)),
        /rolled back/,
      );
      await run('around', () => orm.transaction(increment));
      assert.equal(await read(), 1);
    });
  });

  test(`${server}, Drizzle: recordIn counts only if its transaction is committed`, async () => {
    await using database = await open();
    await using drizzle = openDrizzle(database);
    const { db, statement } = drizzle;
    // The body always fails, so only recordIn can have recorded the period.
    const report = (isRolledBack: boolean) =>
      once(database.store, 'report', '2026-11-24', async (_lease, run) => {
        await db.transaction(async (tx) => {
          await run.recordIn((text, values) => tx.execute(statement(text, values)));
          if (isRolledBack) throw new Error('rolled back');
        });
        throw new Error('committed');
      });
    await assert.rejects(report(true), /^Error: rolled back$/);
    await assert.rejects(report(false), /^Error: committed$/);
    assert.deepEqual(await report(false), { ran: false, reason: 'done' });
  });

  if (open === openPooled) continue;
  describe(`${server}, schema tools`, () => {
    for (const [tool, update] of Object.entries(schemaTools)) {
      test(`${tool} drops the table by default`, async () => {
        await using database = await open();
        const outcome = await acrossDeployment(database, async () => {
          await update(database, {});
          await assert.rejects(database.store.acquire('other', thief, 1_000), /there is no table/);
        });
        assert.deepEqual(outcome, { runs: 2, holders: 2 });
      });

      test(`${tool} keeps the table with the setting of the page`, async () => {
        await using database = await open();
        const outcome = await acrossDeployment(database, () => update(database, settingOf(tool)));
        assert.deepEqual(outcome, { runs: 1, holders: 1 });
      });
    }

    test('TypeORM and Sequelize keep the table', async () => {
      await using database = await open();
      const { type, url } = database;
      const outcome = await acrossDeployment(database, async () => {
        const columns = { id: { type: Number, primary: true } };
        const entities = [new EntitySchema({ name: 'invoice', columns })];
        const source = new DataSource({ type, url, entities, synchronize: true });
        await (await source.initialize()).destroy();
        const sequelize = new Sequelize(url, { logging: false });
        sequelize.define('order', { total: DataTypes.INTEGER });
        await sequelize.sync({ force: true }).finally(() => sequelize.close());
      });
      assert.deepEqual(outcome, { runs: 1, holders: 1 });
    });
  });
}

test('the older dependencies of MikroORM, mongoose and drizzle-kit do not hide those of the root from the tests', () => {
  const hoisted = ['pg', 'mysql2', 'mongodb', 'esbuild', 'tsx'].filter((name) =>
    existsSync(join(packages, name)),
  );
  assert.deepEqual(
    hoisted,
    [],
    'install MikroORM, mongoose and drizzle-kit with --install-strategy=shallow',
  );
});
