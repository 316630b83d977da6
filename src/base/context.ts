/** Runs work in the async context (AsyncLocalStorage) of its caller, and shared work outside that of any caller. */
import { AsyncResource } from 'node:async_hooks';

/** Remembers the async context in which it was created. */
export class Context extends AsyncResource {
  /**
   * Tells Jest's `--detectOpenHandles` that this keeps no process alive. `emitDestroy` would satisfy Jest, too, but
   * libraries such as cls-hooked then forget the context, which renewals still need.
   */
  hasRef(): boolean {
    return false;
  }
}

/** The context in which the library was loaded. */
const shared = new Context('dlock');

/**
 * Runs `work` outside the caller's async context. A timer or a loop that serves several callers must neither see the
 * first caller's values nor keep them alive.
 */
export function outsideCallers<T>(work: () => T): T {
  return shared.runInAsyncScope(work);
}
