/** Tells stores that their client has reconnected, or has been closed. */
import { SharedListeners } from '../../base/shared-listeners.js';

type Event = 'ready' | 'end';

/** The part of a client that announces these events. */
interface Emitter {
  on?(event: Event, listener: () => void): unknown;
  off?(event: Event, listener: () => void): unknown;
}

function listenersFor(event: Event): SharedListeners<Emitter> {
  return new SharedListeners<Emitter>((client, listener) => {
    client.on?.(event, listener);
    return () => void client.off?.(event, listener);
  });
}

const readyListeners = listenersFor('ready');
const endListeners = listenersFor('end');

/** Calls back each time the client has connected, until the returned function is called. */
export function onReady(client: object, callback: () => void): () => void {
  return readyListeners.add(client, callback);
}

/** Calls back when the client is closed, unless the returned function is called before. */
export function onEnd(client: object, callback: () => void): () => void {
  return endListeners.add(client, callback);
}
