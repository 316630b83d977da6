/**
 * The warning for a connection that is in a transaction of the application. The store does not refuse such a
 * connection, since applications wrap their tests in a transaction.
 */
import { warn } from '../../../base/errors/warnings.js';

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
