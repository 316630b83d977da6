/** Runs the statements on the table of the locks. */
import { reasonOf } from '../../base/errors/errors.js';
import { refusedSetUp } from '../../base/errors/set-up.js';
import { clock, pause } from '../../base/time/clock.js';
import { spread } from '../../base/time/pauses.js';
import type { Query } from '../../store.js';
import { noTransaction, useTheTransaction } from '../shared/no-transaction.js';
import { LockedRows } from '../shared/sql/locked-rows.js';
import { columnOf, rowsOf } from '../shared/sql/rows.js';
import type { PostgresAccess } from './access.js';
import { booleanColumn, type Row, type Rows } from './answers.js';
import { Batcher } from './batcher.js';
import {
  invalidText,
  isRowLocked,
  noSuchTable,
  noUniqueKey,
  rolledBack,
  sqlStateOf,
} from './errors.js';
import { type Operation, type OperationName, operations, type Statement } from './operations.js';
import { createTable, quotedTable } from './schema.js';
import { type BatchTransport, type RowWait, sendBatch } from './send-batch.js';
import { noTimeZone, pass, roundsTimes } from './statements.js';
import { markTransaction } from './transactions.js';

type Access = Pick<PostgresAccess, 'query' | 'commitGuard' | 'connections' | 'mayBatch'>;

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
  readonly #access: Access;
  readonly #name: string;
  /** The time limit for each operation, in milliseconds. */
  readonly #timeout: number;
  readonly #texts = new Map<Statement, string>();
  readonly #batchers = new Map<Operation, Batcher>();
  /** When a statement was last rolled back after it had been sent many times, by the monotonic clock. */
  #starvedAt = -Infinity;
  /** Undefined until the first batch has asked. */
  #isPlainTable: boolean | undefined;

  /** @throws TypeError or RangeError for an invalid name. */
  constructor(access: Access, name: string, timeout: number) {
    this.#access = access;
    this.#name = quotedTable('PostgresStore', name);
    this.#timeout = timeout;
    this.lockedRows = new LockedRows(isRowLocked, timeout, rowWaitBeside(0));
  }

  /** Why requests may get no answer: constant rollbacks, or a locked row. Undefined if neither was seen lately. */
  get obstacle(): string | undefined {
    return clock.monotonic() < this.#starvedAt + 1_000
      ? 'the server keeps rolling statements back; set the isolation level to read committed'
      : this.lockedRows.obstacle;
  }

  get mayBatch(): boolean {
    return this.#isPlainTable !== false && this.#access.mayBatch?.() === true;
  }

  /** How many attempts need no connection of their own, since they are in a batch. */
  get piggybackedAttempts(): number {
    let count = 0;
    for (const [{ isAttempt }, batcher] of this.#batchers)
      if (isAttempt) count += batcher.piggybacked;
    return count;
  }

  /**
   * Sends an operation's statement, with `values` as $1, $2 and so on, followed by `lock_timeout`. Rejects if it has
   * granted or extended a lease in a transaction that is not committed.
   *
   * The request joins its batch synchronously. The core then sees that the next attempt needs no further connection.
   */
  async run(name: OperationName, ...values: string[]): Promise<Rows> {
    const operation: Operation = operations[name];
    const end = clock.monotonic() + this.#timeout;
    const beforeGrant = operation.isGrant && this.#access.commitGuard?.beforeGrant;
    if (beforeGrant) await beforeGrant();
    return this.#retryIfRolledBack(this.#sender(operation, values), end);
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
  #sender(operation: Operation, values: string[]): () => Promise<Rows> {
    const key = operation.batch && values[0];
    const batcher = this.#batcherFor(operation);
    let blocked: { readonly error: unknown; readonly locker: unknown } | undefined;
    return async () => {
      const locker = blocked && key && (await this.#lockerOf(key));
      if (locker && locker === blocked?.locker) throw blocked.error;
      try {
        // A batch would skip the locked row instead of waiting for it.
        const rows = batcher && !blocked ? await batcher.add(values) : undefined;
        return rows ?? (await this.#sendAlone(operation, values));
      } catch (error) {
        blocked = isRowLocked(error) ? { error, locker } : undefined;
        throw error;
      }
    };
  }

  async #lockerOf(key: string): Promise<unknown> {
    const [row] = await this.#sendAlone(operations.findLocker, [key]);
    return row?.locker;
  }

  #batcherFor(operation: Operation): Batcher | undefined {
    const { batch, grouped, isAttempt } = operation;
    if (!batch || !this.mayBatch) return undefined;
    return this.#batchers.getOrInsertComputed(operation, () => {
      const transport: BatchTransport = {
        checkBatching: () => this.#checkBatching(),
        sendAlone: (values) => this.#sendAlone(operation, values),
        sendTogether: (requests, rowWait) => {
          const isGrouped = grouped && new Set(requests.map(([key]) => key)).size < requests.length;
          return this.#sendTogether(
            operation,
            isGrouped ? grouped.batch : batch,
            requests,
            rowWait,
          );
        },
        timeout: this.#timeout,
      };
      return new Batcher({
        idOf: (values) => (grouped ? `${values[0]}${values[grouped.tokenIndex]}` : `${values[0]}`),
        send: (requests) => sendBatch(transport, requests),
        // An attempt has already waited for its connection, in the core.
        maxInFlight: () => (isAttempt ? Infinity : (this.#access.connections ?? Infinity)),
      });
    });
  }

  async #checkBatching(): Promise<boolean> {
    this.#isPlainTable ??= booleanColumn(
      (await this.#sendAlone(operations.isPlainTable, []))[0]?.plain,
    );
    return this.mayBatch;
  }

  get #rowWaitMs(): number {
    return Math.min(this.#timeout, rowWaitBeside(this.lockedRows.waiting));
  }

  #sendAlone({ single, isGrant }: Operation, values: string[]): Promise<Rows> {
    return this.#query(single, [...values, `${this.#rowWaitMs}`], (row) => isGrant?.(row, values));
  }

  #sendTogether(
    { isGrant }: Operation,
    statement: Statement,
    requests: string[][],
    { skipsLockedRows, maxMs = Infinity }: RowWait,
  ): Promise<Rows> {
    return this.#query(
      statement,
      [JSON.stringify(requests), `${Math.min(this.#rowWaitMs, maxMs)}`, `${skipsLockedRows}`],
      (row) => booleanColumn(row.found) && isGrant?.(row, requests[Number(row.position)] ?? []),
    );
  }

  async #query(
    statement: Statement,
    values: string[],
    isGrant: (row: Row) => boolean | undefined,
  ): Promise<Rows> {
    const { query, commitGuard } = this.#access;
    const text = this.#texts.getOrInsertComputed(statement, () => statement(this.#name));
    const result = await query(text, values);
    const rows = rowsOf(result) as Rows;
    const grant = commitGuard && rows.find((row) => row && isGrant(row));
    if (grant) await commitGuard.confirm(result, grant);
    return rows;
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
