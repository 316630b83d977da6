/** Ends requests that get no answer. Otherwise they would occupy the connections of the application's client. */
import { TimeLimit } from '../../base/time/time-limit.js';

/**
 * Calls `send` with a signal that aborts after `ms` milliseconds. The server may still carry out an aborted request.
 */
export async function abortAfter<T>(
  ms: number,
  send: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  const controller = new AbortController();
  const abort = () => controller.abort(new Error(`no answer within ${ms} ms`));
  const limit = new TimeLimit(ms, abort, 'idle');
  try {
    return await send(controller.signal);
  } finally {
    limit.end();
  }
}
