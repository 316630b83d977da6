/**
 * Sends a batch so that one lock cannot hold up or fail the others. It uses one connection at a time, as a single request
 * would.
 *
 * 1. The first statement skips the requests whose rows are locked, and serves all others.
 * 2. The second waits for the skipped rows. Usually the batch of another process has them, and is about to commit.
 * 3. If that wait times out, some row belongs to a long transaction. A third statement serves the requests whose rows
 *    are free by now. The others get the timeout as their error, and `LockedRows` retries them with a backoff.
 *
 * One lock can also make the server roll back a whole statement: by violating a constraint, or by a row that an open
 * transaction has inserted, which cannot be skipped. The batch is then bisected until that lock is alone.
 */
import { clock } from '../../base/time/clock.js';
import { booleanColumn, numberOf, type Rows } from './answers.js';
import { isRowLocked, mayConcernOneRow } from './errors.js';

export interface BatchRequest {
  /** The parameters of the single statement. The first is the key of the lock. */
  readonly values: string[];
  /** @param rows undefined if the request was not sent, and the caller must send it alone. */
  resolve(rows: Rows | undefined): void;
  reject(error: unknown): void;
}

export interface RowWait {
  readonly skipsLockedRows: boolean;
  /** For each row. Default: the wait of a single statement. */
  readonly maxMs?: number;
}

export interface BatchTransport {
  /** Whether the table and the client allow batches. May send a statement to find out. */
  checkBatching(): Promise<boolean>;
  sendAlone(values: string[]): Promise<Rows>;
  /** Resolves to the rows that `batchForm` describes. */
  sendTogether(requests: string[][], rowWait: RowWait): Promise<Rows>;
  /** After this many milliseconds, a statement that fails is followed by no other. */
  readonly timeout: number;
}

const waiting: RowWait = { skipsLockedRows: false };
/** Such a statement only waits for rows that are being inserted. Meanwhile it keeps the rows of its other locks locked. */
const skipping: RowWait = { skipsLockedRows: true, maxMs: 50 };
/** The other locks wait for each step of a bisection. */
const bisecting: RowWait = { skipsLockedRows: true, maxMs: 5 };

/** Settles each request. Never rejects. */
export async function sendBatch(
  transport: BatchTransport,
  requests: BatchRequest[],
): Promise<void> {
  const alone =
    requests.length > 1 ? await new BatchSender(transport).sendTogether(requests) : requests;
  for (const { values, resolve, reject } of alone)
    await transport.sendAlone(values).then(resolve, reject);
}

/** Each method resolves to the requests that it has not settled. */
class BatchSender {
  readonly #transport: BatchTransport;
  readonly #deadline: number;

  constructor(transport: BatchTransport) {
    this.#transport = transport;
    this.#deadline = clock.monotonic() + transport.timeout;
  }

  async sendTogether(requests: BatchRequest[]): Promise<BatchRequest[]> {
    try {
      if (!(await this.#transport.checkBatching())) return returnToCallers(requests);
    } catch (error) {
      return rejectAll(requests, error);
    }
    // Two batches that lock or insert the same rows in different orders would deadlock.
    requests.sort(({ values: [a = ''] }, { values: [b = ''] }) => Number(a > b) - Number(a < b));
    // The holders of one shared lock have no other lock to hold up.
    const skipped = secondHalfOf(requests) > 0 ? await this.#skipLockedRows(requests) : requests;
    return skipped.length > 1 ? this.#waitForRows(skipped) : skipped;
  }

  async #skipLockedRows(requests: BatchRequest[], rowWait = skipping): Promise<BatchRequest[]> {
    try {
      return await this.#send(requests, rowWait);
    } catch (error) {
      const half = secondHalfOf(requests);
      if (half === 0 || !this.#mayGoOn(error)) return rejectAll(requests, error);
      const skipped = await this.#skipLockedRows(requests.slice(0, half), bisecting);
      return skipped.concat(await this.#skipLockedRows(requests.slice(half), bisecting));
    }
  }

  async #waitForRows(requests: BatchRequest[]): Promise<BatchRequest[]> {
    try {
      return await this.#send(requests, waiting);
    } catch (error) {
      if (!this.#mayGoOn(error)) return rejectAll(requests, error);
      const skipped = await this.#skipLockedRows(requests);
      return isRowLocked(error) ? rejectAll(skipped, error) : skipped;
    }
  }

  #mayGoOn(error: unknown): boolean {
    return mayConcernOneRow(error) && clock.monotonic() < this.#deadline;
  }

  /** If it rejects, it has settled no request. */
  async #send(requests: BatchRequest[], rowWait: RowWait): Promise<BatchRequest[]> {
    const lists = requests.map(({ values }) => values);
    const rows = await this.#transport.sendTogether(lists, rowWait);
    const results = new Map(
      rows.map((row) => [numberOf(row.position), booleanColumn(row.found) ? [row] : []]),
    );
    for (const [position, result] of results) requests[position]?.resolve(result);
    return requests.filter((_, position) => !results.has(position));
  }
}

/** Where the second half of the locks begins in sorted requests. 0 if all are for one lock. */
function secondHalfOf(requests: BatchRequest[]): number {
  const keys = requests.map(({ values: [key] }) => key);
  const locks = keys.filter((key, index) => key !== keys[index - 1]);
  return keys.indexOf(locks[Math.floor(locks.length / 2)]);
}

function returnToCallers(requests: BatchRequest[]): [] {
  for (const request of requests) request.resolve(undefined);
  return [];
}

function rejectAll(requests: BatchRequest[], error: unknown): [] {
  for (const request of requests) request.reject(error);
  return [];
}
