/** Tells stores that their client has lost a connection, has reconnected, or has been closed. */
import { type EventEmitter, errorMonitor } from 'node:events';
import { Callbacks } from '../../../base/callbacks.js';

/** Calls back each time that the client emits certain events, until the returned function is called. */
type On = (client: object, callback: () => void) => () => void;

/**
 * A client gets one listener for each event, which is never removed. A client of node-redis inherits its table of
 * listeners, but counts them by itself. If `off` brings that count to 0, Node.js gives it an empty table, and listeners
 * that the application adds later hear no errors.
 *
 * @param counts is given the first argument of each event.
 */
function listenerFor(
  events: [string | symbol, ...string[]],
  counts = (_subject: unknown) => true,
): On {
  const byListener = new WeakMap<object, Callbacks>();
  const listen = (emitter: EventEmitter) => {
    const callbacks = new Callbacks();
    const listener = (subject: unknown) => counts(subject) && callbacks.callAll();
    for (const event of events) emitter.on(event, listener);
    // A tracer may have wrapped the listener.
    byListener.set(emitter.listeners(events[0]).at(-1) ?? listener, callbacks);
    return callbacks;
  };
  return (client, callback) => {
    const emitter = emitterOf(client);
    const listeners = emitter.listeners?.(events[0]);
    // A mock of a client may be no emitter.
    if (!Array.isArray(listeners)) return () => {};
    // The listener may have been added through a wrapper of the client, or removed by the application.
    const known = listeners.map((listener) => byListener.get(listener)).find(Boolean);
    return (known ?? listen(emitter)).add(callback);
  };
}

/** The object that a client shares with its wrappers, such as a Proxy or the result of node-redis's `withAbortSignal`. */
export function unwrapped(client: object): object {
  // If a Proxy binds methods to its target, `valueOf` returns that target.
  const find = () => (Object(client)._self ?? client).valueOf?.();
  const inner = find();
  // A Proxy that wraps results returns a new object each time, which identifies nothing.
  return Object(inner) === inner && inner === find() ? inner : client;
}

/** The client, unless the application's own `off` or `once` has left it with a table that gets no events. */
function emitterOf(client: object): EventEmitter {
  const [outer, inner] = [Object(client), Object(unwrapped(client))];
  return outer._events === inner._events ? outer : inner;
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

/** The `Failover` of a node-redis client reports that the stores have got or lost a connection. */
export const onConnectionChanged = listenerFor(['ready', 'lost']);

/** A sentinel of node-redis has lost its master, or has connected to another one. */
export const onMasterLost = listenerFor(['client-error', 'topology-change'], (event) =>
  /^MASTER/.test(Object(event).type),
);

/** A cluster of ioredis has dropped a node that had answered. It reconnects only for the next request to that node. */
export const onNodeLost = listenerFor(['-node'], (node) => Object(node).stream?.bytesRead > 0);
