/** The abort signals that callers get. As long as a caller refers to the signal of a lease, it is not forgotten. */
import { getEventListeners } from 'node:events';

const owners = new WeakMap<AbortSignal, object>();

/**
 * A signal that aborts with any of `sources`, and keeps `owner` alive. It can be garbage-collected once nobody refers
 * to it or listens to it (DOM Standard, "Garbage collection" of abort signals), since `sources` hold only weak
 * references to it.
 */
export function signalOf(owner: object, sources: AbortSignal[]): AbortSignal {
  const signal = AbortSignal.any(sources);
  owners.set(signal, owner);
  return signal;
}

/**
 * Removes all listeners from a signal that will not abort again. Otherwise Node.js would keep every signal alive
 * that depends on others and has a listener, together with the lease and everything that the listener refers to.
 */
export function dropListeners(signal: AbortSignal): void {
  for (const listener of getEventListeners(signal, 'abort') as (() => void)[]) {
    for (const capture of [false, true]) signal.removeEventListener('abort', listener, { capture });
  }
}
