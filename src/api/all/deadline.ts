import { onAbort } from '../../base/abort.js';
import { Sleep } from '../../base/time/sleep.js';
import { TimeLimit } from '../../base/time/time-limit.js';

/**
 * Gives `work` a promise that resolves after a `TimeLimit` of `ms` milliseconds, or on an abort. After an abort, this
 * rejects once `work` has ended.
 */
export async function withDeadline<T>(
  ms: number,
  signal: AbortSignal | undefined,
  work: (end: Promise<void>) => Promise<T>,
): Promise<T> {
  const sleep = new Sleep(Infinity);
  const limit = new TimeLimit(ms, () => sleep.end());
  const stopListening = signal && onAbort(signal, () => sleep.end());
  try {
    const result = await work(sleep.over);
    signal?.throwIfAborted();
    return result;
  } finally {
    limit.end();
    stopListening?.();
  }
}
