/** Finds out whether statements run in an open transaction. */
import type { Query } from '../../store.js';
import { keepOutOfTransactions, uncommitted } from '../shared/sql/uncommitted.js';
import { isRefusedInTransaction, lacksSavepoint } from './errors.js';
import { statusOf } from './results.js';

/** Does nothing, but its result has the server's status. */
export const askStatus = 'DO 0';

/** Fails in a transaction, without ending it. Otherwise it only confirms the default for the next transaction. */
const failInTransaction = 'SET TRANSACTION READ WRITE';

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
    // MySQL cannot prepare that statement, as `execute` does. Not all clients show which error they have got.
    return query(failInTransaction, []).then(
      () => 'none',
      () => 'open',
    );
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
 * Refuses the answers that a query function brings from an open transaction. The function may wrap each statement in a
 * transaction of its own, though, since it has then committed the statement before it answers.
 */
export class FunctionGuard {
  readonly #ask: Query;
  #showsStatus = false;

  constructor(ask: Query) {
    this.#ask = ask;
  }

  async query(text: string, values: unknown[]): Promise<unknown> {
    const answer = await this.#ask(text, values);
    const status = statusOf(answer);
    this.#showsStatus ||= status !== undefined;
    if (isUncommitted(status)) await this.#refuseUnlessCommitted();
    return answer;
  }

  /** Asks the server after a grant, if the results lack its status, as those of Kysely do. */
  async confirmGrant(): Promise<void> {
    if (this.#showsStatus) return;
    // After another error the grant counts, since a proxy may not know the statement.
    const isOpen = await this.#ask(failInTransaction, []).then(() => false, isRefusedInTransaction);
    if (isOpen) await this.#refuseUnlessCommitted();
  }

  async #refuseUnlessCommitted(): Promise<void> {
    // With `none`, a pool behind the function has sent the savepoint over another connection than the statement.
    if ((await transactionOf(this.#ask)) === 'ended') return;
    throw uncommitted(`${keepOutOfTransactions}, and leave autocommit on`, true);
  }
}
