/** Runs shared work outside the async context (AsyncLocalStorage) of any caller. */
import { AsyncResource } from 'node:async_hooks';

/** The context in which the library was loaded. */
const shared = new AsyncResource('dlock');

/**
 * Runs `work` outside the caller's async context. A timer or a loop that serves several callers must neither see the
 * first caller's values nor keep them alive.
 */
export function outsideCallers<T>(work: () => T): T {
  return shared.runInAsyncScope(work);
}
