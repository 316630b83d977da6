/** Tells stores that their client has reconnected. */
import { SharedListeners } from '../../base/shared-listeners.js';

/** The part of a client that announces a new connection. */
interface Emitter {
  on?(event: 'ready', listener: () => void): unknown;
  off?(event: 'ready', listener: () => void): unknown;
}

const listeners = new SharedListeners<Emitter>((client, listener) => {
  client.on?.('ready', listener);
  return () => void client.off?.('ready', listener);
});

/** Calls back each time the client has connected, until the returned function is called. */
export function onReady(client: object, callback: () => void): () => void {
  return listeners.add(client, callback);
}
