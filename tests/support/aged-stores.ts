/** The stores that sweep, on servers of their own, with ways to fill them and to count their work. */
import { createHook } from 'node:async_hooks';
import { randomUUID } from 'node:crypto';
import { mkdirSync, readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { LockStore } from 'dlock-js';
import { MysqlStore } from 'dlock-js/mysql';
import { PostgresStore, schema } from 'dlock-js/postgres';
import { createPool, type RowDataPacket } from 'mysql2/promise';
import { Pool } from 'pg';
import { eventually } from '../../src/testing/fixture.js';
import { stores } from './every-store.js';

const sqlClasses = { MysqlStore, PostgresStore };

/** A young lock was released 23 hours ago, and a stale one 25 hours ago. */
const hours = { young: 23, stale: 25 };
type Age = keyof typeof hours;
const releaseTime = (age: Age) => Date.now() - hours[age] * 3_600_000;

export interface AgedStore extends AsyncDisposable {
  readonly url: string;
  fill(age: Age, names: number): Promise<unknown>;
  count(age: Age): Promise<number>;
  /** How many rows have been read so far, or how many requests this process has made to the file system. */
  work(): Promise<number>;
}

export interface AgedTable extends AgedStore {
  /** A new store object, which knows of no earlier sweep. All of them share one pool. */
  create(classes?: typeof sqlClasses): LockStore;
  /** Makes the oldest of the young rows stale. */
  age(names: number): Promise<unknown>;
}

export const agedTables = { PostgreSQL: agedPostgres, MySQL: agedMysql };

async function agedPostgres(): Promise<AgedTable> {
  const running = await stores.postgres.start();
  const pool = new Pool({ connectionString: running.url });
  // A session reports its counts when it ends, so each of these statements gets its own.
  const admin = new Pool({ connectionString: running.url, maxUses: 1 });
  const number = async (text: string) => Number((await admin.query(text)).rows[0].n);
  const is = (age: Age) => `ends ${age === 'stale' ? '<' : '>='} now() - interval '1 day'`;
  const ends = (age: Age) => `to_timestamp(${releaseTime(age) / 1_000})`;
  await admin.query(schema());
  return {
    url: running.url,
    create: (classes = sqlClasses) => new classes.PostgresStore(pool),
    fill: (age, names) =>
      admin.query(`INSERT INTO dlock_locks (key, name, ends, fence)
        SELECT sha256(CAST('${randomUUID()}' || i AS bytea)), 'dlock:order ${randomUUID()}', ${ends(age)}, i
        FROM generate_series(1, ${names}) AS i; ANALYZE dlock_locks`),
    age: (names) =>
      admin.query(`UPDATE dlock_locks SET ends = ${ends('stale')}
        WHERE key IN (SELECT key FROM dlock_locks WHERE ${is('young')} ORDER BY fence LIMIT ${names})`),
    count: (age) => number(`SELECT count(*) AS n FROM dlock_locks WHERE ${is(age)}`),
    async work() {
      const sessions = `SELECT count(*) AS n FROM pg_stat_activity WHERE backend_type = 'client backend'`;
      await eventually('all other sessions have ended', async () => (await number(sessions)) === 1);
      return number('SELECT seq_tup_read + idx_tup_fetch AS n FROM pg_stat_user_tables');
    },
    async [Symbol.asyncDispose]() {
      // `end` resolves before the sockets have closed.
      await Promise.all([pool, admin].map((each) => each.on('error', () => {}).end()));
      await running[Symbol.asyncDispose]();
    },
  };
}

async function agedMysql(): Promise<AgedTable> {
  const running = await stores.mysql.start();
  const pool = createPool(running.url);
  const rows = async (text: string) => (await pool.query<RowDataPacket[]>(text))[0];
  const is = (age: Age) =>
    `ABS(ends) ${age === 'stale' ? '<' : '>='} (UNIX_TIMESTAMP() - 86400) * 1000000`;
  const ends = (age: Age) => -1_000 * releaseTime(age);
  await rows('SET GLOBAL innodb_flush_log_at_trx_commit = 0');
  return {
    url: running.url,
    create: (classes = sqlClasses) => new classes.MysqlStore(pool),
    // MySQL allows a thousand steps of recursion.
    fill: (age, names) =>
      rows(`INSERT INTO dlock_locks (id, holder, ends, fence)
        WITH RECURSIVE numbers (i) AS (SELECT 0 UNION ALL SELECT i + 1 FROM numbers WHERE i < 999)
        SELECT UNHEX(SHA2(CONCAT(a.i, ' ${randomUUID()} ', b.i), 256)), '', ${ends(age)}, a.i * 1000 + b.i
        FROM numbers AS a, numbers AS b WHERE a.i * 1000 + b.i < ${names} ORDER BY 1`),
    async age(names) {
      // An UPDATE that searches by itself would lock the whole table.
      const oldest = await rows(
        `SELECT id FROM dlock_locks WHERE ${is('young')} ORDER BY fence LIMIT ${names}`,
      );
      const ids = oldest.map(({ id }) => id);
      await pool.query(`UPDATE dlock_locks SET ends = ${ends('stale')} WHERE id IN (?)`, [ids]);
    },
    count: async (age) =>
      (await rows(`SELECT COUNT(*) AS n FROM dlock_locks WHERE ${is(age)}`))[0]?.n,
    async work() {
      const counters = await rows(`SHOW GLOBAL STATUS LIKE 'Handler_read%'`);
      return counters.reduce((sum, { Value }) => sum + Number(Value), 0);
    },
    async [Symbol.asyncDispose]() {
      await pool.end();
      await running[Symbol.asyncDispose]();
    },
  };
}

export async function agedDirectory(): Promise<AgedStore> {
  const running = await stores.file.start();
  const directory = fileURLToPath(running.url);
  let requests = 0;
  // The listing of the directory makes requests of another type.
  const hook = createHook({
    init(_id, type) {
      if (type === 'FSREQPROMISE') requests += 1;
    },
  }).enable();
  return {
    url: running.url,
    async fill(age, names) {
      for (let index = 0; index < names; index++) {
        const lock = join(directory, `${age}-${randomUUID()}`);
        mkdirSync(lock);
        writeFileSync(join(lock, `7,7,${releaseTime(age)},`), '');
      }
    },
    count: async (age) => readdirSync(directory).filter((name) => name.startsWith(age)).length,
    work: async () => requests,
    async [Symbol.asyncDispose]() {
      hook.disable();
      await running[Symbol.asyncDispose]();
    },
  };
}
