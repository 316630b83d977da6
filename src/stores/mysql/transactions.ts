/** Finds out whether statements run in an open transaction. */
import type { Query } from '../../store.js';
import { keepOutOfTransactions, uncommitted } from '../shared/sql/uncommitted.js';
import { isRefusedInTransaction, lacksSavepoint } from './errors.js';
import { statusOf } from './results.js';

/** Does nothing, but its result has the server's status. */
export const askStatus = 'DO 0';

/** The flags of the server's status. */
const [inTransaction, autocommit] = [1, 2];

export const hasAutocommit = (status: unknown) => (Number(status) & autocommit) !== 0;

/** Whether a write stays uncommitted in a session with this status. False if the status is unknown. */
export function isUncommitted(status: unknown): boolean {
  return status !== undefined && ((Number(status) & inTransaction) !== 0 || !hasAutocommit(status));
}

/** Whether one transaction lasts from one statement to the next. Otherwise a savepoint is gone at once. */
export async function staysInTransaction(query: Query): Promise<boolean> {
  try {
    await query('SAVEPOINT dlock', []);
  } catch {
    // MySQL cannot prepare that statement, as `execute` does. If the connection is lost, this one fails, too.
    const status = statusOf(await query(askStatus, []));
    return status === undefined || isUncommitted(status);
  }
  try {
    await query('RELEASE SAVEPOINT dlock', []);
    return true;
  } catch (error) {
    if (lacksSavepoint(error)) return false;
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
  /** Whether a statement has run outside any transaction, so that the function does not wrap each one. */
  #hasRunOutside = false;

  constructor(ask: Query) {
    this.#ask = async (text, values) => {
      const answer = await ask(text, values);
      const status = statusOf(answer);
      this.#showsStatus ||= status !== undefined;
      this.#hasRunOutside ||= status !== undefined && !isUncommitted(status);
      return answer;
    };
  }

  async query(text: string, values: unknown[]): Promise<unknown> {
    const answer = await this.#ask(text, values);
    if (isUncommitted(statusOf(answer))) await this.#refuseUnlessCommitted();
    return answer;
  }

  /**
   * Asks the server after a grant, if the results lack its status, as those of Kysely do. The statement fails in a
   * transaction, without ending it. Otherwise it only confirms the default for the next transaction.
   */
  async confirmGrant(): Promise<void> {
    if (this.#showsStatus) return;
    // After another error the grant counts, since a proxy may not know the statement.
    const isOpen = await this.#ask('SET TRANSACTION READ WRITE', []).then(
      () => false,
      isRefusedInTransaction,
    );
    if (isOpen) await this.#refuseUnlessCommitted();
  }

  async #refuseUnlessCommitted(): Promise<void> {
    // Behind the function, a pool may send the savepoint over another connection than the statement.
    if ((await staysInTransaction(this.#ask)) || this.#hasRunOutside)
      throw uncommitted(`${keepOutOfTransactions}, and leave autocommit on`, true);
  }
}
