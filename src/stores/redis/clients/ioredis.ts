/**
 * Locks in Redis, through ioredis.
 *
 * @module dlock-js/ioredis
 */
import type { WithDurations } from '../../../base/arguments/duration.js';
import { shown } from '../../../base/errors/shown.js';
import { checkClient } from '../../shared/clients.js';
import { type Corkable, corkForNow } from '../../shared/cork.js';
import { RedisStore, type RedisStoreOptions } from '../index.js';
import type { Script } from '../lua/script.js';
import type { SubscriberConnection, SubscriberEvents } from '../subscriber.js';
import type { Evaluate, Topology } from './access.js';
import { queueCapacity } from './capacity.js';
import { inDatabase } from './database.js';
import { AdaptedClient } from './index.js';
import { onNodeLost, onReady } from './reconnections.js';

/** The part of an ioredis client (5 or 6), a `Redis` or a `Cluster`, that the store needs. */
export interface IoredisClient {
  /** `ready` while commands can be sent. Only clients of ioredis have this property. */
  readonly status: string;
  readonly isCluster: boolean;
  readonly options: {
    readonly keyPrefix?: string | undefined;
    readonly sentinels?: unknown;
    readonly failoverDetector?: unknown;
  };
  /**
   * The socket of a `Redis` once it has connected; a `Cluster` has none of its own.
   *
   * @internal
   */
  readonly stream?: Corkable;
  /** The command EVAL; resolves to its reply. */
  eval(script: string, keyCount: number, ...keysAndArguments: string[]): Promise<unknown>;
  /** The command EVALSHA. */
  evalsha(digest: string, keyCount: number, ...keysAndArguments: string[]): Promise<unknown>;
  /** Returns another client, which the store uses for its subscriptions. */
  duplicate(options?: object): IoredisSubscriberClient;
}

/** The part of a duplicate client that the store needs for its subscriptions. */
interface IoredisSubscriberClient {
  connect(): Promise<unknown>;
  readonly status: string;
  on(
    event: 'error' | 'message' | 'ready',
    listener: (channel: string, text: string) => void,
  ): unknown;
  once(event: 'ready', listener: () => void): unknown;
  subscribe(channel: string): Promise<unknown>;
  unsubscribe(channel: string): Promise<unknown>;
  disconnect(): void;
}

/** `prefix` must not begin with NUL. */
export interface IoredisStoreOptions extends RedisStoreOptions {}

/**
 * Locks shared by all processes that use the same Redis database. Uses the same keys and scripts as `RedisStore`, so
 * both exclude each other. Needs Redis 5 or later.
 *
 * The client still belongs to the caller, and puts its `keyPrefix` before every key. The `keyPrefix` of a `Cluster`
 * must be empty, or a lock and its fence would be in different slots. While a caller waits for a lock, the store keeps
 * one duplicate of the client open, which receives its wake-ups.
 *
 * If a connection is lost before the reply, ioredis sends the command again. That is safe for taking a lock. If a
 * resent release does not find the lock, it fails with a `StoreError`, since the first one may have freed the lock.
 */
export class IoredisStore extends RedisStore {
  /**
   * Creates a store on a client of ioredis or iovalkey. The store never closes the client.
   *
   * @throws TypeError or RangeError for another client, a client of Sentinel without `failoverDetector`, or invalid
   * options.
   */
  constructor(client: IoredisClient, options?: WithDurations<IoredisStoreOptions>) {
    checkClient('ioredis', client);
    checkSettings(client);
    const cluster = client as unknown as Cluster;
    const isPipelining = client.isCluster && cluster.options.enableAutoPipelining === true;
    const evaluateBy = isPipelining ? inOwnPipeline(cluster) : corked(client);
    const isConnected = () => client.status === 'ready';
    const access = {
      client,
      evaluate: evaluateBy('eval'),
      evaluateDigest: evaluateBy('evalsha'),
      info: async () => Object(client).info(),
      openSubscriber: (events: SubscriberEvents) => createSubscriber(client, events),
      reconnect: async () => reconnect(client as unknown as Reconnecting),
      watchForResend: () => watchForResend(client),
      onBreak: (callback: () => void) =>
        (client.isCluster ? onNodeLost : onReady)(client, callback),
      isConnected,
      inOwnDatabase: (script: Script) => inDatabase(script, databaseToSelect(client as Selecting)),
      capacity: queueCapacity(() => Infinity, isConnected),
      topology: topologyOf(client),
    };
    super(new AdaptedClient('IoredisStore', access), options);
  }
}

function topologyOf({ isCluster, options }: IoredisClient): Topology {
  if (isCluster) return 'cluster';
  return options.sentinels ? 'primary' : 'server';
}

function checkSettings({ isCluster, options }: IoredisClient): void {
  const { keyPrefix, sentinels, failoverDetector } = options;
  if (isCluster && keyPrefix) {
    throw new RangeError(
      `The keyPrefix of a Cluster must be empty for IoredisStore, not ${shown(keyPrefix)}: set the prefix of the store instead`,
    );
  }
  if (sentinels && !failoverDetector) {
    throw new RangeError(
      'This client of Sentinel would stay with the old master after a planned failover, so a lock could get two holders: create the client for IoredisStore with failoverDetector: true',
    );
  }
}

function watchForResend(client: IoredisClient): () => boolean {
  const { stream } = client;
  if (!client.isCluster) return () => client.stream !== stream;
  const connections = () => (client as unknown as Cluster).nodes().map((node) => node.stream);
  const before = connections();
  return () => connections().some((connection) => !before.includes(connection));
}

/** Where a `Redis` keeps its database. A `Cluster` has none of these. */
interface Selecting {
  readonly options: { readonly db?: number | string };
  /** Undocumented: the state of the connection, which follows `select()`. */
  readonly condition?: { readonly select?: number | string } | null;
  /** Undocumented: the state of the previous connection, while the client reconnects. It returns to that database. */
  readonly prevCondition?: Selecting['condition'];
}

/**
 * The database that each script must select. Undefined for a client that only uses database 0, so that its user needs
 * no right to SELECT.
 */
function databaseToSelect({ options, condition, prevCondition }: Selecting): number | undefined {
  const configured = Number(options.db) || 0;
  const selected = Number((prevCondition ?? condition)?.select ?? configured) || 0;
  return selected === 0 && configured === 0 ? undefined : selected;
}

type Command = 'eval' | 'evalsha';

/** Sends scripts with the socket corked, so that commands of the same tick leave in shared packets. */
function corked(client: IoredisClient): (command: Command) => Evaluate {
  return (command) => (script, keys, args) => {
    if (client.stream) corkForNow(client.stream);
    return client[command](script, keys.length, ...keys, ...args);
  };
}

/** What the store also needs from a `Cluster`. */
interface Cluster {
  nodes(): Pick<IoredisClient, 'stream'>[];
  readonly options: { readonly enableAutoPipelining?: unknown };
  pipeline(): Record<Command, IoredisClient[Command]> & {
    exec(): Promise<[[error: unknown, reply: unknown]]>;
  };
}

/**
 * Sends each script in a pipeline of its own. Up to ioredis 5.10, and in iovalkey, a cluster with
 * `enableAutoPipelining` chooses the pipeline of a command by its first argument. For scripts that is their text, the
 * same for all locks: so commands for several nodes would share one pipeline, which fails as a whole.
 */
function inOwnPipeline(cluster: Cluster): (command: Command) => Evaluate {
  return (command) => async (script, keys, args) => {
    const pipeline = cluster.pipeline();
    pipeline[command](script, keys.length, ...keys, ...args);
    const [[error, reply]] = await pipeline.exec();
    if (error) throw error;
    return reply;
  };
}

/** The part of a client that the store needs to force a reconnection. */
interface Reconnecting {
  readonly isCluster: boolean;
  readonly options: { readonly retryStrategy?: unknown };
  disconnect(reconnect: true): void;
}

/** Drops the connection and connects again, as the client itself does if its `reconnectOnError` returns true. */
function reconnect(client: Reconnecting): void {
  if (client.isCluster) return;
  if (typeof client.options.retryStrategy !== 'function') {
    throw new Error(
      'the client is connected to a replica, which refuses writes, and cannot reconnect: it needs a retryStrategy',
    );
  }
  client.disconnect(true);
}

function createSubscriber(client: IoredisClient, events: SubscriberEvents): SubscriberConnection {
  const options = {
    // The store resubscribes by itself. If the client tried and the server refused, the process would crash.
    autoResubscribe: false,
    // In milliseconds. This connection only listens, and would never notice that it is broken. By default, ioredis 5
    // leaves the time to the operating system, where it is usually two hours.
    keepAlive: 5_000,
    // By default, ioredis waits for a silent sentinel without end, even after `disconnect()`.
    sentinelCommandTimeout: Object(client.options).sentinelCommandTimeout ?? 2_000,
  };
  const connection = client.duplicate(client.isCluster ? undefined : options);
  // Without a listener the client would print errors. It reconnects by itself.
  connection.on('error', () => {});
  connection.on('message', events.message);
  const stopListening = onReady(client, events.clientReconnected);
  return {
    async connect() {
      const ready = new Promise<void>((resolve) => connection.once('ready', resolve));
      // Rejects if the duplicate is already connecting, as it does at once unless `lazyConnect` is set.
      connection.connect().catch(() => {});
      await ready;
      connection.on('ready', events.reconnected);
    },
    subscribe: (channel) => connection.subscribe(channel),
    unsubscribe: (channel) => connection.unsubscribe(channel),
    isReady: () => connection.status === 'ready',
    close() {
      stopListening();
      connection.disconnect();
    },
  };
}
