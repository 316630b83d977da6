/** Ends a client of postgres.js, lets the store begin a watch on it, and reports the code of the error. */
import { PostgresStore } from 'dlock-js/postgres';
import postgres from 'postgres';
import postgres4 from 'postgres4';

const [url = '', version] = process.argv.slice(2);
const sql = (version === '4' ? (postgres4 as never as typeof postgres) : postgres)(url);
const store = new PostgresStore(sql, { timeout: 30_000 });
await sql`SELECT 1`;
await sql.end();
const error = await store.watch?.('ended', () => {}).catch((error) => error);
process.send?.(error.code, () => process.disconnect?.());
