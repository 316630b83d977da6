/** Sends an operation's statement, alone or in a batch, and confirms that its grants are committed. */
import { rowsOf } from '../shared/sql/rows.js';
import type { PostgresAccess } from './access.js';
import { booleanColumn, type Row, type Rows } from './answers.js';
import { Batcher, type RequestKind } from './batcher.js';
import { type Operation, operations, type Statement } from './operations.js';
import { type BatchTransport, type RowWait, sendBatch } from './send-batch.js';

export type Access = Pick<
  PostgresAccess,
  'query' | 'commitGuard' | 'connections' | 'openConnections' | 'mayBatch'
>;

interface Settings {
  /** The name of the table, in quotation marks. */
  readonly table: string;
  /** The time limit for each operation, in milliseconds. */
  readonly timeout: number;
  /** How long the server may now wait for a locked row. */
  rowWaitMs(): number;
}

/** A renewal must reach the pool soon, since the pool of `openStore` opens another connection for it. */
const maxRenewalLingerMs = 50;
/** Longer than a round trip, or the pool's queue would fill up all the same. */
const maxLingerMs = 250;

export class Sender {
  readonly #access: Access;
  readonly #settings: Settings;
  readonly #texts = new Map<Statement, string>();
  readonly #kinds = new Map<Operation, RequestKind>();
  readonly #renewals: Batcher;
  readonly #others: Batcher;
  /** Undefined until the first batch has asked. */
  #isPlainTable: boolean | undefined;

  constructor(access: Access, settings: Settings) {
    this.#access = access;
    this.#settings = settings;
    const { timeout } = settings;
    const connections = () =>
      Math.max(access.connections ?? Infinity, access.openConnections?.() ?? 0);
    this.#renewals = new Batcher({ connections, timeout, maxLingerMs: maxRenewalLingerMs });
    this.#others = new Batcher({ connections, timeout, maxLingerMs });
  }

  get mayBatch(): boolean {
    return this.#isPlainTable !== false && this.#access.mayBatch?.() === true;
  }

  piggybackedAttempts(since: number): number {
    return this.#others.piggybackedAttempts(since);
  }

  /** Joins a batch synchronously, if it can. The core then sees that the next attempt needs no further connection. */
  async send(operation: Operation, values: string[]): Promise<Rows> {
    const { batch, isRenewal } = operation;
    if (!batch || !this.mayBatch) return this.sendAlone(operation, values);
    const kind = this.#kinds.getOrInsertComputed(operation, () => this.#kindOf(operation, batch));
    const rows = await (isRenewal ? this.#renewals : this.#others).add(kind, values);
    return rows ?? this.sendAlone(operation, values);
  }

  sendAlone({ single, isGrant }: Operation, values: string[]): Promise<Rows> {
    const parameters = [...values, `${this.#settings.rowWaitMs()}`];
    return this.#query(single, parameters, (row) => isGrant?.(row, values));
  }

  #kindOf(operation: Operation, batch: Statement): RequestKind {
    const { grouped, isAttempt = false } = operation;
    const transport: BatchTransport = {
      checkBatching: () => this.#checkBatching(),
      sendAlone: (values) => this.sendAlone(operation, values),
      sendTogether: (requests, rowWait) => {
        const isGrouped = grouped && new Set(requests.map(([key]) => key)).size < requests.length;
        return this.#sendTogether(operation, isGrouped ? grouped.batch : batch, requests, rowWait);
      },
      timeout: this.#settings.timeout,
    };
    return {
      isAttempt,
      idOf: (values) => (grouped ? `${values[0]}${values[grouped.tokenIndex]}` : `${values[0]}`),
      send: (requests) => sendBatch(transport, requests),
    };
  }

  async #checkBatching(): Promise<boolean> {
    if (this.#isPlainTable === undefined) {
      const [row] = await this.sendAlone(operations.isPlainTable, []);
      this.#isPlainTable = booleanColumn(row?.plain);
    }
    return this.mayBatch;
  }

  #sendTogether(
    { isGrant }: Operation,
    statement: Statement,
    requests: string[][],
    { skipsLockedRows, maxMs = Infinity }: RowWait,
  ): Promise<Rows> {
    const rowWaitMs = Math.min(this.#settings.rowWaitMs(), maxMs);
    return this.#query(
      statement,
      [JSON.stringify(requests), `${rowWaitMs}`, `${skipsLockedRows}`],
      (row) => booleanColumn(row.found) && isGrant?.(row, requests[Number(row.position)] ?? []),
    );
  }

  async #query(
    statement: Statement,
    parameters: string[],
    isGrant: (row: Row) => boolean | undefined,
  ): Promise<Rows> {
    const { query, commitGuard } = this.#access;
    const text = this.#texts.getOrInsertComputed(statement, () => statement(this.#settings.table));
    const result = await query(text, parameters);
    const rows = rowsOf(result) as Rows;
    const grant = commitGuard && rows.find((row) => row && isGrant(row));
    if (grant) await commitGuard.confirm(result, grant);
    return rows;
  }
}
