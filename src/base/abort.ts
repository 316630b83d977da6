/** Listens to the abort signals of callers. */
import { addAbortListener } from 'node:events';
import { Callbacks } from './callbacks.js';

const bySignal = new WeakMap<AbortSignal, Callbacks>();

/**
 * Calls back when `signal` aborts, until the returned function is called; even if another listener stops the
 * propagation of the event (Node.js, `events.addAbortListener`).
 */
export function onAbort(signal: AbortSignal, callback: () => void): () => void {
  const callbacks = bySignal.get(signal) ?? callbacksOf(signal);
  bySignal.set(signal, callbacks);
  return callbacks.add(callback);
}

function callbacksOf(signal: AbortSignal): Callbacks {
  return new Callbacks((callAll) => {
    const listener = addAbortListener(signal, callAll);
    return () => {
      bySignal.delete(signal);
      listener[Symbol.dispose]();
    };
  });
}
