import { refuseUsing } from '../base/disposal.js';
import { Session } from '../session/session.js';
import type { LockStore } from '../store.js';

/** Calls `acquire`, and returns its promise. If a `using` declaration gets that promise, it throws, and the lock is released. */
export function mustBeAwaited<T extends AsyncDisposable | null>(
  store: LockStore,
  acquire: () => Promise<T>,
): Promise<T> {
  // The store may be invalid, which only the promise reports.
  return refuseUsing(acquire(), (release) => Session.of(Object(store)).finishBeforeClose(release));
}
