/** Finds out whether statements run in an open transaction. */
import type { Query } from '../../store.js';
import { keepOutOfTransactions, uncommitted } from '../shared/sql/uncommitted.js';
import { isRefusedInTransaction, lacksSavepoint } from './errors.js';
import { statusOf } from './results.js';

/** Does nothing, but its result has the server's status. */
export const askStatus = 'DO 0';

export const endEachTransaction =
  'Turn autocommit on, and make sure that each BEGIN is followed by COMMIT or ROLLBACK before the store gets the connection. Or give the store a pool of its own';

/** The flags of the server's status. */
const [inTransaction, autocommit] = [1, 2];

export const hasAutocommit = (status: unknown) => (Number(status) & autocommit) !== 0;

/** Whether a write stays uncommitted in a session with this status. False if the status is unknown. */
export function isUncommitted(status: unknown): boolean {
  return status !== undefined && ((Number(status) & inTransaction) !== 0 || !hasAutocommit(status));
}

/**
 * Sets a savepoint, and looks for it with the next statement. Resolves to `open` if one transaction has lasted from one
 * to the other, `none` if the server has shown that there is no transaction, and `ended` otherwise.
 */
export async function transactionOf(query: Query): Promise<'open' | 'none' | 'ended'> {
  try {
    const status = statusOf(await query('SAVEPOINT dlock', []));
    if (status !== undefined && !isUncommitted(status)) return 'none';
  } catch {
    // MySQL cannot prepare that statement, as `execute` does.
    return (await isInTransaction(query)) ? 'open' : 'none';
  }
  try {
    await query('RELEASE SAVEPOINT dlock', []);
    return 'open';
  } catch (error) {
    if (lacksSavepoint(error)) return 'ended';
    throw error;
  }
}

/**
 * Rejects if a query function has brought this answer from an open transaction. The function may wrap each statement in a
 * transaction of its own, though, since it has then committed the statement before it answers.
 */
export async function confirmCommit(query: Query, answer: unknown): Promise<void> {
  const status = statusOf(answer);
  // The results of some clients, such as Kysely, lack the status. A proxy that does not know the statement passes.
  const isOpen =
    status === undefined ? await isInTransaction(query).catch(() => false) : isUncommitted(status);
  // With `none`, a pool behind the function has sent the savepoint over another connection than the statement.
  if (isOpen && (await transactionOf(query)) !== 'ended')
    throw uncommitted(`${keepOutOfTransactions}, and leave autocommit on`, true);
}

/** The statement fails in a transaction, without ending it. Otherwise it only confirms the default for the next one. */
async function isInTransaction(query: Query): Promise<boolean> {
  try {
    await query('SET TRANSACTION READ WRITE', []);
    return false;
  } catch (error) {
    if (isRefusedInTransaction(error)) return true;
    throw error;
  }
}
