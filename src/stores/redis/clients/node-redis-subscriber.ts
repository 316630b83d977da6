/** Opens the connection on which a store of node-redis receives its wake-ups. */

import type { SubscriberConnection, SubscriberEvents } from '../subscriber.js';
import { failoverOf } from './node-redis-failover.js';
import { onEnd, onReady } from './reconnections.js';

/** The part of a duplicate client that the store needs for its subscriptions. */
export interface RedisSubscriberClient {
  connect(): Promise<unknown>;
  on(event: 'error' | 'ready', listener: () => void): unknown;
  subscribe(
    channel: string,
    listener: (message: string, channel: string) => void,
  ): Promise<unknown>;
  unsubscribe(channel: string): Promise<unknown>;
  /** True from `connect()` until the client is closed, also while it is still connecting. */
  readonly isOpen?: boolean;
  readonly isReady?: boolean;
  /** Closes the connection. Called `disconnect` before node-redis 5. */
  destroy?(): unknown;
  disconnect?(): Promise<unknown>;
  /** Lets the process end while the connection is open. */
  unref?(): void;
}

/** A client of a server, of a cluster, or of Sentinel. */
interface Client {
  readonly isOpen?: boolean;
  readonly isReady?: boolean;
  duplicate?(overrides?: object): RedisSubscriberClient;
  /** Only in a cluster. */
  getMasters?(): unknown;
  /** Only in a sentinel. */
  getSentinelNode?(): unknown;
}

interface Cluster extends Client {
  readonly masters: readonly { readonly client?: Client }[];
  /** Since node-redis 4.6. Connects to the master first, if necessary. */
  nodeClient(master: unknown): Client | Promise<Client>;
}

interface Sentinel extends Client {
  /** Undocumented. Lends the client of the master to `use`. */
  _execute(isReadOnly: false, use: (master: Client) => Promise<Client>): Promise<Client>;
}

export function openSubscriber(client: Client, events: SubscriberEvents): SubscriberConnection {
  if (client.getSentinelNode && Object(client)._execute)
    return subscriberAtMaster(client as Sentinel, masterOfSentinel, events);
  if (client.getMasters && Object(client).nodeClient)
    return subscriberAtMaster(client as Cluster, masterOfCluster, events);
  return subscriberLike(client, events);
}

function masterOfSentinel(sentinel: Sentinel): Promise<Client> {
  return sentinel._execute(false, async (master) => master);
}

/** Any master will do, since each gets all messages. */
async function masterOfCluster(cluster: Cluster): Promise<Client> {
  const ready = cluster.masters.filter(({ client }) => client?.isReady);
  const choice = ready.length > 0 ? ready : cluster.masters;
  return cluster.nodeClient(choice[Math.floor(Math.random() * choice.length)]);
}

/**
 * Subscribes on a duplicate of the client of one master. The connection is replaced when that client is closed, as in a
 * failover. A duplicate of the whole cluster or sentinel would open several connections, and nothing could close those
 * that get no answer.
 */
function subscriberAtMaster<Group extends Client>(
  client: Group,
  masterOf: (client: Group) => Promise<Client>,
  events: SubscriberEvents,
): SubscriberConnection {
  let connection: SubscriberConnection | undefined;
  let isClosed = false;
  const stops = [onReady(client, events.clientReconnected)];
  const isOpen = () => client.isOpen !== false;
  // If the application has closed the whole client, a new connection would fail, so the present one stays. A cluster
  // shows that it is closed before it closes its masters, and a sentinel just after.
  const onMasterEnd = () => {
    if (isOpen()) queueMicrotask(() => isOpen() && events.clientReconnected());
  };
  return {
    async connect() {
      // If the client has just closed a master, it must first finish replacing it.
      await Promise.resolve();
      if (!isOpen()) throw new Error('the client is closed');
      const master = await masterOf(client);
      if (isClosed) return;
      stops.push(onEnd(master, onMasterEnd));
      connection = subscriberLike(master, events);
      await connection.connect();
    },
    subscribe: async (channel) => connection?.subscribe(channel),
    unsubscribe: async (channel) => connection?.unsubscribe(channel),
    isReady: () => connection?.isReady() ?? false,
    close() {
      isClosed = true;
      for (const stop of stops) stop();
      return connection?.close();
    },
  };
}

/** Subscribes on a duplicate of `client`. */
function subscriberLike(client: Client, events: SubscriberEvents): SubscriberConnection {
  // A duplicate that shared the client's cache would clear it on closing.
  const connection = client.duplicate?.({ clientSideCache: undefined });
  if (!connection?.subscribe) throw new TypeError('This client cannot subscribe');
  // An 'error' event without a listener would crash the process. The client reconnects by itself.
  connection.on('error', () => {});
  const stops = [client, failoverOf(client)].map((each) => onReady(each, events.clientReconnected));
  const receive = (text: string, channel: string) => events.message(channel, text);
  let connecting: Promise<unknown> | undefined;
  return {
    async connect() {
      // Never connect while the client is offline: as soon as it is ready, another connection replaces this one.
      const hasOneServer = !client.getMasters && !client.getSentinelNode;
      if (client.isReady === false && hasOneServer) await new Promise(() => {});
      connecting = connection.connect().finally(() => {
        connecting = undefined;
      });
      await connecting;
      connection.on('ready', events.reconnected);
    },
    subscribe: (channel) => connection.subscribe(channel, receive),
    unsubscribe: (channel) => connection.unsubscribe(channel),
    isReady: () => connection.isReady,
    async close() {
      for (const stop of stops) stop();
      // A handshake with a silent server never ends, and must not keep the process alive.
      connection.unref?.();
      const isConnecting = connecting || (connection.isReady === false && !client.getMasters);
      if (connection.isOpen && isConnecting) await connectedOrFailed(connection, connecting);
      await (connection.destroy ? connection.destroy() : connection.disconnect?.());
    },
  };
}

/**
 * Resolves once the client has connected, or has failed to. If a client of node-redis is closed while it is connecting,
 * it connects nevertheless and leaks the connection.
 */
function connectedOrFailed(
  connection: RedisSubscriberClient,
  connecting: Promise<unknown> | undefined,
): Promise<void> {
  return new Promise((resolve) => {
    connection.on('ready', resolve);
    connection.on('error', resolve);
    connecting?.finally(resolve).catch(() => {});
  });
}
