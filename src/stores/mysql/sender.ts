/**
 * Sends the statements of a store, and repeats them while a transaction has locked their row.
 *
 * A statement waits a second for such a row in MariaDB, and up to 50 in MySQL, and occupies its connection meanwhile.
 * So if a row is likely to be locked, a probe that does not wait goes first.
 */
import { refusedSetUp } from '../../base/errors/set-up.js';
import { clock } from '../../base/time/clock.js';
import type { Query } from '../../store.js';
import { LockedRows } from '../shared/sql/locked-rows.js';
import { isRowLocked, isTableMissing, noSuchTable, repeatIfRolledBack } from './errors.js';
import { type HashedRequest, type Statement, type Statements, schema } from './statements.js';

const mostRemembered = 1_000;

/** A transaction that has locked one row may have locked many. All rows are probed for this many milliseconds. */
const probeAllFor = 2_000;

export class Sender {
  readonly lockedRows: LockedRows;
  readonly #query: Query;
  readonly #statements: Statements;
  readonly #table: string;
  /** The ids of the rows that were locked when they were last asked for. */
  readonly #locked = new Set<string>();
  /** Until when all rows are probed before they are changed, by the monotonic clock. */
  #probeAllUntil = -Infinity;

  constructor(query: Query, statements: Statements, table: string, timeout: number) {
    this.lockedRows = new LockedRows(isRowLocked, timeout, 1_000);
    this.#query = query;
    this.#statements = statements;
    this.#table = table;
  }

  /** @param row names the lock whose row the statement changes, if the caller knows it. */
  async send(statement: Statement, row?: HashedRequest): Promise<unknown> {
    const send = () => (row ? this.#sendUnlessLocked(statement, row) : this.#sendNow(statement));
    try {
      return await this.lockedRows.send(send);
    } catch (error) {
      throw isTableMissing(error) ? this.#missing(error) : error;
    }
  }

  /** Resolves once no transaction has locked the row. */
  async awaitRow(row: HashedRequest): Promise<void> {
    await this.send(this.#statements.probe(row));
  }

  async #sendUnlessLocked(statement: Statement, row: HashedRequest): Promise<unknown> {
    let isProbing = this.#locked.has(row.id) || clock.monotonic() < this.#probeAllUntil;
    try {
      if (isProbing) await this.#sendNow(this.#statements.probe(row));
      isProbing = false;
      this.#locked.delete(row.id);
      return await this.#sendNow(statement);
    } catch (error) {
      if (!isRowLocked(error)) throw error;
      if (this.#locked.size === mostRemembered) this.#locked.clear();
      this.#locked.add(row.id);
      if (!isProbing) this.#probeAllUntil = clock.monotonic() + probeAllFor;
      throw error;
    }
  }

  /** An error that shows how to create the table. It keeps `errno`, which programs may check. */
  #missing(cause: unknown): Error {
    const ifElsewhere = this.#table.includes('.')
      ? ''
      : `if it is in another database, set the option table to DATABASE.${this.#table}; otherwise `;
    const message = `there is no table ${this.#table}; ${ifElsewhere}create it with\n${schema(this.#table)}`;
    const error = Object.assign(new Error(message, { cause }), { errno: noSuchTable });
    return refusedSetUp('table-missing', error);
  }

  #sendNow({ text, values }: Statement): Promise<unknown> {
    return repeatIfRolledBack(() => this.#query(text, values));
  }
}
