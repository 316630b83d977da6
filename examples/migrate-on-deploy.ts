/**
 * Runs the migrations of a deployment once, although all instances start at the same time. One instance migrates the
 * database, and the others wait for it. If the migration fails, that instance must not start, and another one tries.
 *
 * `once` alone is not enough: it forgets a version after `retain`, and an instance that starts later would migrate
 * again. So each migration is recorded in a table, in the transaction that applies it. The lock keeps instances from
 * migrating at the same time, and `once` lets later instances skip the migrations without reading the table.
 */
import { once } from 'dlock-js';
import { PostgresStore, schema } from 'dlock-js/postgres';
import type { Pool } from 'pg';

/** The SQL statements of each migration by its name, in order. They must be allowed in a transaction. */
export type Migrations = Readonly<Record<string, string>>;

/**
 * @param pool needs two connections. The lock can share it, since the application does not use it yet.
 * @param version identifies the deployment, for example by the digest of its image. All its instances have the same.
 */
export async function migrate(
  pool: Pool,
  version: string,
  migrations: Migrations,
  wait = 10 * 60_000,
): Promise<void> {
  // PostgreSQL runs these statements in one transaction. The advisory lock makes other instances wait for its end,
  // since concurrent CREATE TABLE statements can fail.
  await pool.query(`
    SELECT pg_advisory_xact_lock(20261128);
    CREATE TABLE IF NOT EXISTS migrations (name text PRIMARY KEY);
    ${schema({ ifNotExists: true })}`);

  const migrateAll = async ({ signal }: { signal: AbortSignal }) => {
    for (const [name, statements] of Object.entries(migrations)) {
      signal.throwIfAborted();
      await apply(pool, name, statements);
    }
  };
  const store = new PostgresStore(pool);
  const outcome = await once(store, 'migrations', version, migrateAll, { wait });
  if (outcome.ran || outcome.reason === 'done') return;
  throw new Error(`Another instance still migrates to ${version}, after ${wait} ms`);
}

/** If two instances apply the same migration, the second waits at the INSERT until the first has committed. */
async function apply(pool: Pool, name: string, statements: string): Promise<void> {
  const client = await pool.connect();
  try {
    await client.query('BEGIN');
    const applied = 'INSERT INTO migrations VALUES ($1) ON CONFLICT DO NOTHING';
    const { rowCount } = await client.query(applied, [name]);
    if (rowCount === 1) await client.query(statements);
    await client.query('COMMIT');
  } catch (error) {
    await client.query('ROLLBACK');
    throw error;
  } finally {
    client.release();
  }
}
