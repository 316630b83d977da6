/**
 * Sends a batch so that the trouble of one lock does not spread to the others. It uses one connection at a time, as a
 * single request would.
 *
 * A batch skips the requests whose rows are locked:
 *
 * 1. Process A tries the locks 1 to 100. Its statement locks their rows for a few milliseconds.
 * 2. Process B tries the same locks. Its statement skips all of them.
 * 3. B sends the request for lock 1 alone, which waits for that row until A commits.
 * 4. B sends the other 99 as a batch again.
 *
 * If step 3 times out, the row belongs to a long transaction. The requests that step 4 skips then get the same error,
 * and `LockedRows` retries them with a backoff.
 *
 * One request can also make the server roll back the whole batch, for example by violating a constraint. The batch is
 * then bisected until that request's lock is alone.
 */
import { clock } from '../../base/time/clock.js';
import { booleanColumn, numberOf, type Rows } from './answers.js';
import { isRowLocked, mayConcernOneRow } from './errors.js';

export interface BatchRequest {
  /** The parameters of the single statement. The first is the key of the lock. */
  readonly values: string[];
  resolve(rows: Rows): void;
  reject(error: unknown): void;
}

export interface BatchTransport {
  sendAlone(values: string[]): Promise<Rows>;
  /** Resolves to the rows that `batchForm` describes. */
  sendTogether(requests: string[][]): Promise<Rows>;
  /** After this many milliseconds, a batch that fails is no longer bisected. */
  readonly timeout: number;
}

/** Settles each request. Never rejects. */
export async function sendBatch(
  transport: BatchTransport,
  requests: BatchRequest[],
): Promise<void> {
  // Two batches that insert the same rows in different orders would deadlock.
  requests.sort(({ values: [a = ''] }, { values: [b = ''] }) => Number(a > b) - Number(a < b));
  await send(transport, requests, clock.monotonic() + transport.timeout);
}

/** @param lockTimeout the error with which the last request has given up waiting for its row, if it has. */
async function send(
  transport: BatchTransport,
  requests: BatchRequest[],
  deadline: number,
  lockTimeout?: unknown,
): Promise<unknown> {
  if (requests.length <= 1) return requests[0] && sendAlone(transport, requests[0]);
  let skipped: BatchRequest[];
  try {
    skipped = await sendTogether(transport, requests);
  } catch (error) {
    const half = secondHalfOf(requests);
    if (half === 0 || !mayConcernOneRow(error) || clock.monotonic() >= deadline)
      return rejectAll(requests, error);
    await send(transport, requests.slice(0, half), deadline);
    return send(transport, requests.slice(half), deadline);
  }
  if (lockTimeout) return rejectAll(skipped, lockTimeout);
  const [first, ...others] = skipped;
  return first && send(transport, others, deadline, await sendAlone(transport, first));
}

/** Resolves to the error if the wait for the row has timed out. */
async function sendAlone(transport: BatchTransport, request: BatchRequest): Promise<unknown> {
  try {
    return void request.resolve(await transport.sendAlone(request.values));
  } catch (error) {
    request.reject(error);
    return isRowLocked(error) ? error : undefined;
  }
}

/** Resolves to the requests that the statement has skipped. If it rejects, it has settled no request. */
async function sendTogether(
  transport: BatchTransport,
  requests: BatchRequest[],
): Promise<BatchRequest[]> {
  const rows = await transport.sendTogether(requests.map(({ values }) => values));
  const results = new Map(
    rows.map((row) => [numberOf(row.position), booleanColumn(row.found) ? [row] : []]),
  );
  for (const [position, result] of results) requests[position]?.resolve(result);
  return requests.filter((_, position) => !results.has(position));
}

/** Where the second half of the locks begins. 0 if all requests are for one shared lock. */
function secondHalfOf(requests: BatchRequest[]): number {
  const keys = requests.map(({ values: [key] }) => key);
  const locks = [...new Set(keys)];
  return keys.indexOf(locks[Math.floor(locks.length / 2)]);
}

function rejectAll(requests: BatchRequest[], error: unknown): void {
  for (const request of requests) request.reject(error);
}
