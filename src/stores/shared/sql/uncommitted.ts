/**
 * If a statement of the store joins a transaction of the application, a rollback undoes its grant while the caller still
 * has the lease. So a grant counts only once it is committed, unless the user has set `allowTransaction`.
 */
import { refusedSetUp } from '../../../base/errors/set-up.js';

/** The option of the SQL stores. */
export interface TransactionOptions {
  /**
   * Whether the store may use a connection that is in a transaction: for a test that is rolled back, or a migration that
   * holds its lock around a long transaction. A rollback can then give a lock two holders. Default: false, and such
   * requests fail with a `StoreError`.
   */
  allowTransaction?: boolean | undefined;
}

/** @param mayHaveWritten false if the request has certainly changed nothing. */
export function uncommitted(remedy: string, mayHaveWritten = false): Error {
  const error = new Error(
    `the store's connection is in an open transaction, whose rollback could give the lock a second holder. ${remedy}. If a test runs in that transaction, or a migration holds its lock around it, give the store the option allowTransaction: true`,
  );
  return refusedSetUp('uncommitted', error, mayHaveWritten);
}

/** The remedy if the store has a query function. */
export const keepOutOfTransactions =
  "If the query function joins its caller's transaction, or begins one, give the store a pool of its own. Otherwise end each transaction before its connection returns to the pool";
