/** Runs the operations on the table of the locks: retries them, and explains the errors of an unfit table. */
import { reasonOf } from '../../base/errors/errors.js';
import { refusedSetUp } from '../../base/errors/set-up.js';
import { clock, pause } from '../../base/time/clock.js';
import { spread } from '../../base/time/pauses.js';
import type { Query } from '../../store.js';
import { noTransaction, useTheTransaction } from '../shared/no-transaction.js';
import { LockedRows } from '../shared/sql/locked-rows.js';
import { columnOf } from '../shared/sql/rows.js';
import type { Rows } from './answers.js';
import {
  invalidText,
  isRowLocked,
  noSuchTable,
  noUniqueKey,
  rolledBack,
  sqlStateOf,
} from './errors.js';
import { type Operation, type OperationName, operations } from './operations.js';
import { createTable, quotedTable } from './schema.js';
import { type Access, Sender } from './sender.js';
import { noTimeZone, pass, roundsTimes } from './statements.js';
import { markTransaction } from './transactions.js';

/** The texts by which a statement refuses the type of `ends`, with the cause and the remedy. */
const typeFaults = [
  [
    noTimeZone,
    'has the type timestamp, so sessions in different time zones would get the same lock. Change its columns ends and awaited to timestamptz',
  ],
  [
    roundsTimes,
    'rounds its times, so another process could get a lock before its lease ends. Change its columns ends and awaited to timestamptz, without a precision',
  ],
] as const;

/**
 * How often a rolled-back statement is sent between two pauses. With a pause each time, other statements would keep
 * overtaking it.
 */
const sendsPerPause = 50;

/**
 * How long the server waits for a locked row at a time, in milliseconds, before `LockedRows` repeats the statement. The
 * more statements are `waiting` for rows, the shorter the wait, so that together they leave the connections free for
 * other locks.
 */
const rowWaitBeside = (waiting: number) => Math.max(25, Math.round(250 / Math.max(1, waiting)));

export class Table {
  readonly lockedRows: LockedRows;
  readonly sender: Sender;
  readonly #access: Access;
  readonly #name: string;
  /** The time limit for each operation, in milliseconds. */
  readonly #timeout: number;
  /** When a statement was last rolled back after it had been sent many times, by the monotonic clock. */
  #starvedAt = -Infinity;

  /** @throws TypeError or RangeError for an invalid name. */
  constructor(access: Access, name: string, timeout: number) {
    this.#access = access;
    this.#name = quotedTable('PostgresStore', name);
    this.#timeout = timeout;
    this.lockedRows = new LockedRows(isRowLocked, timeout, rowWaitBeside(0));
    const rowWaitMs = () => Math.min(timeout, rowWaitBeside(this.lockedRows.waiting));
    this.sender = new Sender(access, { table: this.#name, timeout, rowWaitMs });
  }

  /** Why requests may get no answer: constant rollbacks, or a locked row. Undefined if neither was seen lately. */
  get obstacle(): string | undefined {
    return clock.monotonic() < this.#starvedAt + 1_000
      ? 'the server keeps rolling statements back; set the isolation level to read committed'
      : this.lockedRows.obstacle;
  }

  /**
   * Sends an operation's statement, with `values` as $1, $2 and so on, followed by `lock_timeout`. Rejects if it has
   * granted or extended a lease in a transaction that is not committed.
   */
  run(name: OperationName, ...values: string[]): Promise<Rows> {
    const operation: Operation = operations[name];
    const end = clock.monotonic() + this.#timeout;
    const send = () => this.#retryIfRolledBack(this.#sendUnlessBlocked(operation, values), end);
    const beforeGrant = operation.isGrant && this.#access.commitGuard?.beforeGrant;
    return beforeGrant ? beforeGrant().then(send) : send();
  }

  /** @param end when to give up, by the monotonic clock. */
  async #retryIfRolledBack(send: () => Promise<Rows>, end: number): Promise<Rows> {
    for (let sends = 1; ; sends++) {
      try {
        return await this.lockedRows.send(send);
      } catch (error) {
        this.#throwUnlessRolledBack(error);
        if (sends >= sendsPerPause) this.#starvedAt = clock.monotonic();
        if (sends % sendsPerPause === 0) await pause(spread(20));
        if (clock.monotonic() >= end) throw error;
      }
    }
  }

  #throwUnlessRolledBack(error: unknown): void {
    const state = sqlStateOf(error) ?? '';
    if (state === noSuchTable) throw this.#missing(error);
    if (state === noUniqueKey)
      throw this.#unfit('has no unique index on key alone. Make key its primary key', error);
    const [, fault] = typeFaults.find(([quoted]) => reasonOf(error).includes(quoted)) ?? [];
    if (state === invalidText && fault) throw this.#unfit(fault, error);
    if (!rolledBack.has(state)) throw error;
  }

  #unfit(fault: string, cause: unknown): Error {
    const error = new Error(`the table ${this.#name} ${fault}`, { cause });
    return refusedSetUp('table-definition', error);
  }

  /**
   * Passes a lock to another token in a transaction of the caller, through `query`, which may return rows in any form.
   *
   * @throws TypeError if `query` sends its statements in no transaction, or each in another one.
   */
  async pass(query: Query, ...values: string[]): Promise<boolean> {
    await query(markTransaction, []);
    const outcome = String(columnOf(await query(pass(this.#name), values))[0]);
    if (outcome === 'outside') throw noTransaction(useTheTransaction);
    return outcome === 'passed';
  }

  /**
   * Returns a function that sends the statement, unless the transaction that blocked it last time still has the row.
   * Each statement that gives up on a row leaves an error in the server's log. If the row passes from one transaction
   * to the next, the statement must be sent, or it would never get the row.
   */
  #sendUnlessBlocked(operation: Operation, values: string[]): () => Promise<Rows> {
    const key = operation.batch && values[0];
    let blocked: { readonly error: unknown; readonly locker: unknown } | undefined;
    return async () => {
      const locker = blocked && key && (await this.#lockerOf(key));
      if (locker && locker === blocked?.locker) throw blocked.error;
      try {
        // In a batch, each retry would hold up the other locks again.
        return await (blocked
          ? this.sender.sendAlone(operation, values)
          : this.sender.send(operation, values));
      } catch (error) {
        blocked = isRowLocked(error) ? { error, locker } : undefined;
        throw error;
      }
    };
  }

  async #lockerOf(key: string): Promise<unknown> {
    const [row] = await this.sender.sendAlone(operations.findLocker, [key]);
    return row?.locker;
  }

  /** An error that shows how to create the table. It keeps the code, which programs may check. */
  #missing(cause: unknown): Error {
    const ifElsewhere = this.#name.includes('.')
      ? ''
      : `if it is in another schema, set the option table to SCHEMA.${this.#name.replaceAll('"', '')}; otherwise `;
    const how = `${ifElsewhere}create it, for example in a migration:\n${createTable(this.#name)};`;
    const error = new Error(`there is no table ${this.#name} on the search_path; ${how}`, {
      cause,
    });
    return refusedSetUp('table-missing', Object.assign(error, { code: noSuchTable }));
  }
}
