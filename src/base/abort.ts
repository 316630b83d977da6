/** Listens to the abort signals of callers. */
import { addAbortListener } from 'node:events';
import { SharedListeners } from './shared-listeners.js';

const listeners = new SharedListeners<AbortSignal>((signal, onAbort) => {
  const listener = addAbortListener(signal, onAbort);
  return () => listener[Symbol.dispose]();
});

/**
 * Calls back when `signal` aborts, until the returned function is called; even if another listener stops the
 * propagation of the event (Node.js, `events.addAbortListener`).
 */
export function onAbort(signal: AbortSignal, callback: () => void): () => void {
  return listeners.add(signal, callback);
}
