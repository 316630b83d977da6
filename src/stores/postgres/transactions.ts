/**
 * Asks the server whether a query function sends its statements in an open transaction. One statement cannot tell, since
 * a function may wrap each statement in a transaction of its own, as for row-level security. So a statement makes a
 * setting that ends with its transaction, and the next one looks for it. None of them can fail, which would abort the
 * application's transaction.
 */
import { columnOf } from '../shared/sql/rows.js';
import type { PostgresQuery } from './clients.js';

/**
 * Equal times show that the statement has begun its own transaction, unless the clock lacks microseconds, as that of
 * PGlite does. Unequal times prove nothing, since a prepared statement begins its transaction before it runs.
 */
const probe = `
SELECT CASE WHEN current_setting('dlock.probed', true) = 'marked' THEN 'open'
  WHEN transaction_timestamp() = statement_timestamp()
    AND mod(CAST(extract(microseconds FROM statement_timestamp()) AS int), 1000) <> 0 THEN 'none'
  ELSE set_config('dlock.probed', 'marked', true) END AS state`;

/** Outside a transaction, this takes one request with most clients. */
export async function joinsTransaction(query: PostgresQuery): Promise<boolean> {
  const ask = async () => String(columnOf(await query(probe, []))[0]);
  const first = await ask();
  return (first === 'marked' ? await ask() : first) === 'open';
}

/** For `recordIn`. Unlike a SELECT, it does not take the transaction's snapshot, which a renewal could then outdate. */
export const markTransaction = 'SET LOCAL dlock.recording = on';

/** Whether `markTransaction` has run in the same transaction. */
export const isMarked = `current_setting('dlock.recording', true) = 'on'`;
