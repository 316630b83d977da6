/**
 * Locks in Redis, through node-redis.
 *
 * @module dlock-js/redis
 */
import { checkClient } from '../shared/clients.js';
import type { KeyedStoreOptions } from '../shared/options.js';
import type { Evaluate, RedisAccess } from './access.js';
import { RedisLocks } from './locks.js';
import { onReady } from './reconnections.js';
import type { SubscriberConnection, SubscriberEvents } from './subscriber.js';

/** The part of a node-redis client (4, 5 or 6) that the store needs. */
export interface RedisClient {
  /** The command EVAL; resolves to its reply. */
  eval(script: string, options: { keys: string[]; arguments: string[] }): Promise<unknown>;
  /** The command EVALSHA. */
  evalSha(digest: string, options: { keys: string[]; arguments: string[] }): Promise<unknown>;
  /** Never called. Together with `connect` it distinguishes clients of node-redis from all others. */
  readonly EVAL: unknown;
  /** Never called: the client belongs to the caller. */
  connect(): Promise<unknown>;
  /** Absent in pools: waiting processes then poll instead of being woken. */
  duplicate?(overrides?: object): RedisSubscriberClient;
  /** False while the client is not connected and queues its commands; absent in pools. */
  readonly isReady?: boolean;
  /** Returns the same client with other options for its commands; since node-redis 5. */
  withCommandOptions?(options: { timeout: number }): Pick<RedisClient, 'eval' | 'evalSha'>;
  /** Only clusters have it. */
  getMasters?(): unknown;
  /** Only clients of Sentinel have it. */
  getSentinelNode?(): unknown;
}

/** What the store also needs from a cluster of node-redis 4. */
interface Cluster4 extends RedisClient {
  sendCommand(firstKey: string | undefined, isReadOnly: boolean, words: string[]): Promise<unknown>;
}

/** The part of a duplicate client that the store needs for its subscriptions. */
interface RedisSubscriberClient {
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
}

/** `prefix` must not begin with NUL. */
export interface RedisStoreOptions extends KeyedStoreOptions {}

/**
 * Locks shared by all processes that use the same Redis database. Needs Redis 5 or later.
 *
 * The key of a lock is prefix + name, and its value is the token of the holder. A second key, NUL + prefix + name,
 * keeps the fence.
 *
 * The client must be connected, and still belongs to the caller. While a caller waits for a lock, the store keeps one
 * duplicate of the client open, which receives its wake-ups.
 */
export class RedisStore extends RedisLocks {
  /** @throws TypeError or RangeError for another client, or invalid options. */
  constructor(client: RedisClient, options?: RedisStoreOptions) {
    checkClient('redis', client);
    const access = {
      ...evaluatorsOf(client),
      openSubscriber: (events: SubscriberEvents) => createSubscriber(client, events),
      isConnected: () => client.isReady,
      reconnect: async () => hasOneServer(client) && reconnect(client as unknown as Reconnecting),
      hasOneServer: hasOneServer(client),
    };
    super('RedisStore', access, options);
  }
}

function hasOneServer(client: RedisClient): boolean {
  return !client.getMasters && !client.getSentinelNode;
}

type Evaluators = Pick<RedisAccess, 'evaluate' | 'evaluateDigest'>;

/**
 * node-redis limits how long a command may wait in the client before it is sent (`commandOptions.timeout`, 5 s since
 * version 6). That costs an AbortSignal for each command.
 *
 * While connected, the client sends each command at once, and the store has a time limit of its own: so the client's
 * limit is turned off. While disconnected, the limit stays on, or the client would send stale commands much later.
 */
function evaluatorsOf(client: RedisClient): Evaluators {
  if (client.getMasters && !client.withCommandOptions)
    return cluster4Evaluators(client as Cluster4);
  const unlimited = client.withCommandOptions?.({ timeout: 0 }) ?? client;
  const sender = () => (client.isReady ? unlimited : client);
  return {
    evaluate: (script, keys, args) => sender().eval(script, { keys, arguments: args }),
    evaluateDigest: (digest, keys, args) => sender().evalSha(digest, { keys, arguments: args }),
  };
}

/**
 * A cluster of node-redis 4 does not read the key of an EVAL. It sends the command to a random node, follows a few
 * redirections, and may give up before it finds the right node (issue 2811 of node-redis). `sendCommand` takes the key
 * explicitly.
 */
function cluster4Evaluators(client: Cluster4): Evaluators {
  const by =
    (command: string): Evaluate =>
    (script, keys, args) =>
      client.sendCommand(keys[0], false, [command, script, `${keys.length}`, ...keys, ...args]);
  return { evaluate: by('EVAL'), evaluateDigest: by('EVALSHA') };
}

/** The part of a client, or of a pool, that the store needs to force a reconnection. */
interface Reconnecting {
  sendCommand(words: string[]): Promise<unknown>;
  listenerCount(event: 'error'): number;
  readonly options?: { readonly socket?: { readonly reconnectStrategy?: unknown } };
  /** The number of connections of a pool, which sends each command on the next one. */
  readonly totalClients?: number;
}

/**
 * Sends QUIT as a plain command: the server answers all earlier commands and closes the connection, and the client then
 * reconnects. The client's own `quit()` would close the client for good.
 */
async function reconnect(client: Reconnecting): Promise<void> {
  if (client.options?.socket?.reconnectStrategy === false || client.listenerCount('error') === 0) {
    throw new Error(
      "the client is connected to a replica, which refuses writes, and cannot reconnect: it needs a reconnectStrategy and a listener for 'error'",
    );
  }
  const connections = Array.from({ length: client.totalClients ?? 1 });
  await Promise.allSettled(connections.map(() => client.sendCommand(['QUIT'])));
}

function createSubscriber(client: RedisClient, events: SubscriberEvents): SubscriberConnection {
  // A duplicate that shared the client's cache would clear it on closing.
  const connection = client.duplicate?.({ clientSideCache: undefined });
  if (!connection?.subscribe) throw new TypeError('This client cannot subscribe');
  // An 'error' event without a listener would crash the process. The client reconnects by itself.
  connection.on('error', () => {});
  const stopListening = onReady(client, events.clientReconnected);
  const receive = (text: string, channel: string) => events.message(channel, text);
  let connecting: Promise<unknown> | undefined;
  return {
    async connect() {
      // As soon as the client is ready, another connection replaces this one. node-redis 6 answers the first request
      // just before it is.
      if (client.isReady === false && hasOneServer(client)) await new Promise(() => {});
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
      stopListening();
      const isConnecting = connecting || (connection.isReady === false && !client.getMasters);
      if (connection.isOpen && isConnecting) await connectionAttempt(connection, connecting);
      await (connection.destroy ? connection.destroy() : connection.disconnect?.());
    },
  };
}

/**
 * Resolves once the current attempt to connect has succeeded or failed. If a client of node-redis is closed during an
 * attempt, it connects nevertheless and leaks the connection.
 */
function connectionAttempt(
  connection: RedisSubscriberClient,
  connecting: Promise<unknown> | undefined,
): Promise<void> {
  return new Promise((resolve) => {
    connection.on('ready', resolve);
    connection.on('error', resolve);
    connecting?.finally(resolve).catch(() => {});
  });
}
