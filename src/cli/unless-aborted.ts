/** Stops waiting for work that cannot be cancelled. */
import { onAbort } from '../base/abort.js';

/** Settles as `work` does, but rejects with the reason of the signal as soon as that aborts. */
export function unlessAborted<T>(signal: AbortSignal, work: Promise<T>): Promise<T> {
  return new Promise((resolve, reject) => {
    if (signal.aborted) reject(signal.reason);
    const stopListening = onAbort(signal, () => reject(signal.reason));
    work.finally(stopListening).then(resolve, reject);
  });
}
