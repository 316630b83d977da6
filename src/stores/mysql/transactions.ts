/** Finds out whether statements run in an open transaction. */
import type { Query } from '../../store.js';
import { keepOutOfTransactions, uncommitted } from '../shared/sql/uncommitted.js';
import { isRefusedInTransaction, isUnsupported, lacksSavepoint } from './errors.js';
import { statusOf } from './results.js';

/** Does nothing, but its result has the server's status. */
export const askStatus = 'DO 0';

export const endEachTransaction =
  'Turn autocommit on, and make sure that each BEGIN is followed by COMMIT or ROLLBACK before the store gets the connection. Or give the store a pool of its own';

/** The flags of the server's status. */
const [inTransaction, autocommit] = [1, 2];

const hasAutocommit = (status: unknown) => (Number(status) & autocommit) !== 0;

/** Whether a write stays uncommitted in a session with this status. False if the status is unknown. */
export function isUncommitted(status: unknown): boolean {
  return status !== undefined && ((Number(status) & inTransaction) !== 0 || !hasAutocommit(status));
}

/**
 * Rejects if a query function has brought this answer from a transaction. Even if that has been committed since, a further
 * statement could not tell: a busy pool sends it over another connection.
 *
 * Not handled: if the answer lacks the status, as with Kysely, the store has only such statements. They find a function
 * that joins its caller's transaction, but can miss a leaked one in a pool.
 */
export async function confirmCommit(query: Query, answer: unknown): Promise<void> {
  const status = statusOf(answer);
  // A proxy that knows no probe passes.
  const unlessUnsupported = (error: unknown) =>
    isUnsupported(error) ? 'none' : Promise.reject(error);
  const isCommitted =
    status === undefined
      ? (await probe(query, maxRoundsForGrant).catch(unlessUnsupported)) === 'none'
      : !isUncommitted(status);
  if (!isCommitted) throw uncommitted(`${keepOutOfTransactions}, and leave autocommit on`, true);
}

/** Whether the function that was passed to `recordIn` sends its statements in one open transaction. */
export async function hasOpenTransaction(query: Query): Promise<boolean> {
  return (await probe(query, maxRoundsForRecord)) === 'open';
}

/** Of concurrent probes in one transaction, one succeeds in each round. A grant is refused either way. */
const [maxRoundsForGrant, maxRoundsForRecord] = [3, 100];

/** How many savepoints the probes of this process have released. */
let releasedSavepoints = 0;

/**
 * Sets a savepoint, and looks for it with the next statement. That also works through proxies such as Vitess, which
 * acknowledge SET TRANSACTION without asking the server.
 *
 * Concurrent probes in one transaction disturb each other: A and B set the savepoint, A releases it, and B misses it.
 * Distinct names would not help, since a release also removes all later savepoints. So if another probe has released one
 * meanwhile, B probes again, unless SET TRANSACTION shows that it is in no transaction.
 *
 * @returns `unknown` if there is a transaction, which may be one for each statement.
 */
async function probe(query: Query, maxRounds: number): Promise<'open' | 'none' | 'unknown'> {
  for (let round = 0; round < maxRounds; round++) {
    const releasedBefore = releasedSavepoints;
    if (await findsSavepoint(query)) {
      releasedSavepoints++;
      return 'open';
    }
    if (releasedSavepoints === releasedBefore || !(await isInTransaction(query))) return 'none';
  }
  return 'unknown';
}

async function findsSavepoint(query: Query): Promise<boolean> {
  try {
    const status = statusOf(await query('SAVEPOINT dlock', []));
    if (status !== undefined && !isUncommitted(status)) return false;
  } catch {
    // MySQL cannot prepare that statement, as `execute` does.
    return isInTransaction(query);
  }
  try {
    await query('RELEASE SAVEPOINT dlock', []);
    return true;
  } catch (error) {
    if (lacksSavepoint(error)) return false;
    throw error;
  }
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
