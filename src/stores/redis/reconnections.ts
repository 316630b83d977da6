/** Tells stores that their client has lost a connection, has reconnected, or has been closed. */
import { errorMonitor } from 'node:events';
import { Callbacks } from '../../base/callbacks.js';

/** The part of a client that announces these events. */
interface Emitter {
  on?(event: string | symbol, listener: (subject: unknown) => void): unknown;
  /** Node.js's table of listeners, which a client shares with its wrappers and with any Proxy around it. */
  readonly _events?: object;
}

/** Calls back each time that the client emits certain events, until the returned function is called. */
type On = (client: object, callback: () => void) => () => void;

/**
 * Each client gets one listener, which is never removed. A client of node-redis inherits its table of listeners, but
 * counts them by itself. If `off` brings that count to 0, Node.js gives it an empty table, and it hears no more errors.
 *
 * @param counts is given the first argument of each event.
 */
function listenerFor(events: (string | symbol)[], counts = (_subject: unknown) => true): On {
  const byTable = new WeakMap<object, Callbacks>();
  const listen = (client: Emitter) => {
    const callbacks = new Callbacks();
    const listener = (subject: unknown) => counts(subject) && callbacks.callAll();
    for (const event of events) client.on?.(event, listener);
    return callbacks;
  };
  return (client: Emitter, callback) => {
    const table = client._events ?? client;
    const callbacks = byTable.get(table) ?? listen(client);
    byTable.set(table, callbacks);
    return callbacks.add(callback);
  };
}

/** The client has connected. */
export const onReady = listenerFor(['ready']);

/** The client has been closed. */
export const onEnd = listenerFor(['end']);

/**
 * A pool or a cluster of node-redis has lost a connection. A failure to connect does not count, since the other nodes
 * keep answering while one stays down. A listener for `error` would keep that event from ending the process.
 */
export const onConnectionLost = listenerFor([errorMonitor, 'node-error'], (error) => {
  const { syscall, message } = Object(error);
  return ['read', 'write'].includes(syscall) || /^Socket (closed|timeout)/.test(message);
});

/** The `Failover` of a node-redis client has opened or lost the duplicate that the stores use. */
export const onSubstituteChanged = listenerFor(['ready', 'lost']);

/** A sentinel of node-redis has lost its master, or has connected to another one. */
export const onMasterLost = listenerFor(['client-error', 'topology-change'], (event) =>
  /^MASTER/.test(Object(event).type),
);

/** A cluster of ioredis has dropped a node that had answered. It reconnects only for the next request to that node. */
export const onNodeLost = listenerFor(['-node'], (node) => Object(node).stream?.bytesRead > 0);
