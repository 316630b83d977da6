/** MysqlStore with each supported client: mysql2, mariadb, and query builders. */
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { MikroORM } from '@mikro-orm/mysql';
import { tryAcquire } from 'dlock-js';
import { MysqlStore } from 'dlock-js/mysql';
import { testStore } from 'dlock-js/testing';
import { drizzle } from 'drizzle-orm/mysql2';
import { sql } from 'drizzle-orm/sql';
import knex from 'knex';
import { CompiledQuery, Kysely, MysqlDialect } from 'kysely';
import * as mariadb from 'mariadb';
import { createPool } from 'mysql2';
import { Sequelize } from 'sequelize';
import { DataSource } from 'typeorm';
import { countTogether } from '../../../support/many-processes.js';
import { openDatabase } from '../../../support/mysql.js';
import { mysqlRecipe } from '../../docs/orm-recipes.js';

const database = await openDatabase();
after(() => database[Symbol.asyncDispose]());
const { url, pool } = database;

testStore({
  name: 'MysqlStore, mysql2',
  watch: false,
  queue: true,
  create: () => ({ store: new MysqlStore(pool), other: new MysqlStore(database.connect()) }),
});

const { hostname: host, port, pathname } = new URL(url);
const address = {
  host,
  port: Number(port),
  user: 'root',
  database: pathname.slice(1),
  connectTimeout: 9_000,
};

testStore({
  name: 'MysqlStore, mariadb',
  watch: false,
  queue: true,
  cases: 'essential',
  create() {
    const client = mariadb.createPool(address);
    return {
      store: new MysqlStore(client),
      other: new MysqlStore(pool),
      close: () => client.end(),
    };
  },
});

const orms = {
  async Knex() {
    const builder = knex({ client: 'mysql2', connection: address });
    return { store: mysqlRecipe('Knex', { knex: builder }), close: () => builder.destroy() };
  },
  async Sequelize() {
    const sequelize = new Sequelize(url, { logging: false });
    return { store: mysqlRecipe('Sequelize', { sequelize }), close: () => sequelize.close() };
  },
  async MikroORM() {
    const orm = await MikroORM.init({ clientUrl: url, discovery: { warnWhenNoEntities: false } });
    await orm.connect();
    const db = orm.em.getConnection('write').getClient();
    return { store: mysqlRecipe('MikroORM', { orm, db, CompiledQuery }), close: () => orm.close() };
  },
};

for (const [name, open] of Object.entries(orms)) {
  testStore({
    name: `MysqlStore, ${name}`,
    watch: false,
    queue: true,
    cases: 'essential',
    create: async () => ({ ...(await open()), other: new MysqlStore(pool) }),
  });
}

testStore({
  name: 'MysqlStore, one connection',
  watch: false,
  queue: true,
  cases: 'essential',
  // All concurrent cases wait for this connection, which takes seconds on a busy machine.
  create: async () => ({ store: new MysqlStore(await pool.getConnection(), { timeout: '1m' }) }),
});

/** Each returns results in a form of its own. */
const builders = {
  async Kysely() {
    const dialect = new MysqlDialect({ pool: createPool(url) });
    const db = new Kysely<unknown>({ dialect });
    return { store: mysqlRecipe('Kysely', { db, CompiledQuery }), close: () => db.destroy() };
  },
  async TypeORM() {
    const dataSource = await new DataSource({ type: 'mysql', url }).initialize();
    return { store: mysqlRecipe('TypeORM', { dataSource }), close: () => dataSource.destroy() };
  },
  async Drizzle() {
    const client = database.connect();
    const builder = drizzle({ client });
    const store = new MysqlStore((text, values) => {
      const [first, ...rest] = text.split('?').map((part) => sql.raw(part));
      const chunks = rest.flatMap((part, index) => [sql`${values[index]}`, part]);
      return builder.execute(sql.join([first ?? sql.empty(), ...chunks]));
    });
    return { store, close: async () => {} };
  },
};

for (const [name, open] of Object.entries(builders)) {
  test(`mysql: a lock can be acquired, extended and released through ${name}`, async () => {
    const { store, close } = await open();
    const lease = await tryAcquire(store, name);
    assert.ok(lease?.fence);
    assert.equal(await tryAcquire(new MysqlStore(pool), name), null);
    assert.equal(await tryAcquire(store, name), null);
    await lease.extend();
    assert.equal(await store.extend(name, 'nobody', 1_000), false);
    assert.equal(await store.release(name, 'nobody'), false);
    assert.equal(await lease.release(), true);
    await close();
  });
}

test('mysql: 4 processes count to 200 without a lost update, and fences grow', async () => {
  await countTogether(url, 4, 50);
});
