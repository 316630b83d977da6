/**
 * What a store does about a transaction of the application on its connection. It refuses the request, unless the client
 * has only that one connection: applications wrap their tests in a transaction in this way. Then it warns.
 */
import { refusedSetUp } from '../../../base/errors/set-up.js';
import { warn } from '../../../base/errors/warnings.js';

/** @param mayHaveWritten false if the request has certainly changed nothing. */
export function uncommitted(remedy: string, mayHaveWritten = false): Error {
  const cause =
    "the store's connection is in an open transaction, whose rollback could give the lock a second holder";
  return refusedSetUp('uncommitted', new Error(`${cause}. ${remedy}`), mayHaveWritten);
}

/** The remedy if the store has a query function. */
export const keepOutOfTransactions =
  "If your ORM puts the query function into its caller's transaction, give the store a pool of its own. Otherwise end each transaction before its connection returns to the pool";

/** Returns a function that warns at its first call. */
export function uncommittedWarning(store: string, remedy: string): () => void {
  let hasWarned = false;
  return () => {
    if (hasWarned) return;
    hasWarned = true;
    warn(
      `${store} was given a connection with an open transaction. A rollback can undo the store's changes, so a lock can get two holders, and a period can run twice. ${remedy}`,
      'DLOCK_UNCOMMITTED',
    );
  };
}
