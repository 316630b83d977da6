/** `settled`: waits until the process can exit without leaving a lock taken. */

import { checkOptions } from '../base/arguments/arguments.js';
import type { WithDurations } from '../base/arguments/duration.js';
import { Alarm } from '../base/time/alarm.js';
import { checkStoreArgument } from '../lease/arguments.js';
import { readWait } from '../lease/options.js';
import { Session } from '../session/session.js';
import type { LockStore } from '../store.js';

/** Options of `settled`. */
export interface SettledOptions {
  /** How long to wait, in milliseconds. Default: `Infinity`. */
  wait?: number | undefined;
}

/**
 * Waits until all background work on `store` has ended. Then you can close its client, and the process can exit.
 *
 * If an attempt is aborted or fails, it rejects at once, but its request may still be in flight, and take the lock.
 * Dlock then releases that lock in the background. This usually takes a moment; if the store does not answer, it takes
 * until the lock has expired, and until the client has given up the request. `settled` does not wait for leases that
 * are held: release them first. If the store is deleting old locks, `settled` waits for one batch of them at most.
 *
 * ```ts
 * shutdown.abort(); // the signal of all waiting callers, and of all bodies
 * await Promise.allSettled(work);
 * await settled(store, { wait: 2_000 });
 * client.destroy();
 * ```
 *
 * @returns true if all background work has ended; false if some was left after `wait`.
 * @throws TypeError or RangeError for invalid arguments, and what a store's own `settled` throws.
 */
export async function settled(
  store: LockStore,
  options: WithDurations<SettledOptions> = {},
): Promise<boolean> {
  checkStoreArgument(store);
  checkOptions('settled', options, ['wait']);
  const wait = readWait('settled', options.wait ?? Infinity);
  const { background } = Session.of(store);
  return new Promise<boolean>((resolve, reject) => {
    // Background work only keeps the process alive while a request is in flight. A caller of `settled` always does.
    const waitEnd = new Alarm(() => resolve(false), 'awaited');
    waitEnd.setIn(wait);
    const ended = background.ended().then(() => store.settled?.());
    ended.then(() => resolve(true), reject).finally(() => waitEnd.cancel());
  }).finally(() => background.noteSettled());
}
