/** Tells stores that their client has lost a connection, has reconnected, or has been closed. */
import { errorMonitor } from 'node:events';
import { SharedListeners } from '../../base/shared-listeners.js';

type Listener = (subject: unknown) => void;

/** The part of a client that announces these events. */
interface Emitter {
  on?(event: string | symbol, listener: Listener): unknown;
  off?(event: string | symbol, listener: Listener): unknown;
}

/** Calls back each time that the client emits certain events, until the returned function is called. */
type On = (client: object, callback: () => void) => () => void;

/** @param counts is given the first argument of each event. */
function listenerFor(events: (string | symbol)[], counts = (_subject: unknown) => true): On {
  const listeners = new SharedListeners<Emitter>((client, callAll) => {
    const listener: Listener = (subject) => counts(subject) && callAll();
    for (const event of events) client.on?.(event, listener);
    return () => {
      for (const event of events) client.off?.(event, listener);
    };
  });
  return (client, callback) => listeners.add(client, callback);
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
