/**
 * Keeps a transaction of the application from undoing a grant:
 *
 * 1. The application returns a connection to its pool after BEGIN, or its ORM puts the store's statement into a transaction.
 * 2. The store's statement runs in that transaction, and reports a grant.
 * 3. The transaction is rolled back. Another process gets the lock, while the first still has its lease.
 *
 * `confirmCommit` prevents that. The probe of `joinsTransaction` only limits the damage. Neither finds a
 * transaction by an error, which would abort it.
 */
import { throwAfterWrite } from '../../base/errors/set-up.js';
import { pause } from '../../base/time/clock.js';
import { columnOf } from '../shared/sql/rows.js';
import { uncommitted } from '../shared/sql/uncommitted.js';
import type { Row } from './answers.js';
import type { PostgresQuery } from './clients.js';

/** The column in which a statement that can grant returns the id of its transaction. */
export const transactionId = 'CAST(txid_current_if_assigned() AS text) AS xid';

/** The result of a statement that was sent through pg. */
export interface PgResult {
  readonly rows: unknown[];
  /** Whether no transaction was open after the statement. Undefined if the connection does not show that. */
  readonly isCommitted?: boolean | undefined;
}

/**
 * FOR UPDATE makes a proxy that splits reads from writes ask the primary. A replica may not know the id yet. The id must
 * stay a parameter: without one, postgres.js pipelines further queries behind the statement, which hangs behind PgBouncer.
 */
const readStatus = 'SELECT txid_status(CAST(CAST($1 AS text) AS bigint)) AS status FOR UPDATE';

/** The backoff while a transaction is in progress, since its COMMIT may be on the way. */
const commitDelaysMs = [10, 100];

/**
 * Rejects unless the transaction of a grant is committed. Every connection gives the same status for a transaction, so
 * this also works behind a busy pool.
 *
 * Not handled: the status is that of the whole transaction. If the application rolls the grant back to a savepoint, and
 * commits before the status is read, the grant counts.
 *
 * @param grant the row of `result` that reports the grant, with {@link transactionId}.
 */
export async function confirmCommit(
  query: PostgresQuery,
  result: unknown,
  { xid }: Row,
  remedy: string,
): Promise<void> {
  const { isCommitted } = result as PgResult;
  if (isCommitted) return;
  if (isCommitted === false) throw uncommitted(remedy, true);
  const read = async () =>
    String(columnOf(await query(readStatus, [String(xid)]).catch(throwAfterWrite))[0]);
  let status = await read();
  for (const delayMs of commitDelaysMs) {
    if (status !== 'in progress') break;
    await pause(delayMs);
    status = await read();
  }
  if (status !== 'committed') throw uncommitted(remedy, true);
}

/**
 * Equal times show that the statement has begun its own transaction, unless the clock lacks microseconds, as that of
 * PGlite does. Unequal times prove nothing, since a prepared statement begins its transaction before it runs.
 */
const probe = `
SELECT CASE WHEN current_setting('dlock.probed', true) = 'marked' THEN 'open'
  WHEN transaction_timestamp() = statement_timestamp()
    AND mod(CAST(extract(microseconds FROM statement_timestamp()) AS int), 1000) <> 0 THEN 'none'
  ELSE set_config('dlock.probed', 'marked', true) END AS state`;

/**
 * Whether a query function sends its statements in an open transaction. A write there would lock the row until that
 * transaction ends, and so cost the lock's holder its lease.
 *
 * One statement cannot tell, since a function may wrap each statement in a transaction of its own, as for row-level
 * security. So the probe makes a setting that ends with its transaction, and a second probe looks for it. Outside a
 * transaction, this takes one request with most clients.
 */
export async function joinsTransaction(query: PostgresQuery): Promise<boolean> {
  const ask = async () => String(columnOf(await query(probe, []))[0]);
  const first = await ask();
  return (first === 'marked' ? await ask() : first) === 'open';
}

/** For `recordIn`. Unlike a SELECT, it does not take the transaction's snapshot, which a renewal could then outdate. */
export const markTransaction = 'SET LOCAL dlock.recording = on';

/** Whether `markTransaction` has run in the same transaction. */
export const isMarked = `current_setting('dlock.recording', true) = 'on'`;
