/** Connects to Redis by node-redis 4, 5 or 6: to a server, to a cluster, or through sentinels. */
import { pause } from '../../base/clock.js';
import { reasonOf } from '../../base/errors.js';
import { growingPauses } from '../../base/pauses.js';
import { TimeLimit, within } from '../../base/time-limit.js';
import type { RedisClient, RedisStore } from '../../stores/redis/index.js';
import type { Connection } from '../backend.js';
import { connectTimeout, UnusableStore } from '../client.js';
import type { Host } from '../hosts.js';
import type { TlsFiles } from '../tls.js';
import type { StoreUrl } from '../url.js';

type Redis = typeof import('redis');

interface RedisUrl extends StoreUrl {
  /** Reads the files that the parameters of the URL name. */
  tls(): TlsFiles;
}

/** What clients for servers, clusters and sentinels have in common. */
interface Client extends RedisClient {
  on(event: 'error', listener: (error: unknown) => void): unknown;
  unref?(): void;
  destroy?(): unknown;
  disconnect?(): Promise<unknown>;
}

/**
 * @throws UnusableStore if it cannot connect, or not within {@link connectTimeout}. The clients themselves wait
 * indefinitely for a server that accepts the connection and then says nothing.
 */
export async function openRedis(
  redis: Redis,
  url: RedisUrl,
  storeOver: (client: RedisClient) => RedisStore,
): Promise<Connection> {
  const clients = new Set<Client>();
  // Some clients retry forever, and only emit the reason as an event.
  let lastError: unknown;
  let hasFailed = false;
  const connect = async (client: Client) => {
    // Closing the clients below lets `open` continue. It must not connect another one, which nobody would close.
    if (hasFailed) throw new Error('connected too late');
    clients.add(client);
    client.on('error', (error) => {
      lastError = error;
    });
    await client.connect();
  };
  const open = async () => {
    const { hosts } = url;
    const nodes = hosts.length > 1 ? await respondingNodes(redis, url, connect) : hosts;
    const client = clientOf(redis, url, nodes);
    const store = storeOver(client);
    await connect(client);
    return reconnectingAfterTimeouts(store, client);
  };
  try {
    return await within(connectTimeout, 'not connected', open());
  } catch (error) {
    hasFailed = true;
    for (const client of clients) void close(client);
    const cause = lastError ?? error;
    const reasons = new Set([reasonOf(error), reasonOf(cause)]);
    throw new UnusableStore([...reasons].join(': '), { cause });
  }
}

/** How often clients ping their servers, in milliseconds, so that idle connections do not reach `socketTimeout`. */
const pingInterval = 2_000;

/**
 * Without `socketTimeout`, a client that reconnects waits indefinitely for a server that accepts the connection and
 * then says nothing. node-redis 4 does not have this option. By default, a client never reconnects after this timeout.
 */
function socketOf({ scheme, tls }: RedisUrl) {
  const secure = scheme.startsWith('rediss') && { tls: true as const, ...tls() };
  return { connectTimeout, socketTimeout: connectTimeout, reconnectStrategy, ...secure };
}

/** How long to wait before the next attempt to reconnect, in milliseconds. */
const reconnectStrategy = (retries: number) => Math.min(50 * retries, 500);

/** @param nodes the nodes of the cluster, or the sentinels, that the client asks first. */
function clientOf(redis: Redis, url: RedisUrl, nodes: readonly Host[]): Client {
  const { scheme, path, credentials } = url;
  const socket = socketOf(url);
  if (scheme.endsWith('+cluster')) {
    return redis.createCluster({
      rootNodes: nodes.map((address) => ({ socket: address })),
      defaults: { ...credentials, socket, pingInterval },
      // A lock is on one node, so there is no need to connect to the others, or to wait for them.
      minimizeConnections: true,
    });
  }
  if (scheme !== 'redis+sentinel') return serverClient(redis, url);
  return redis.createSentinel({
    name: path,
    sentinelRootNodes: [...nodes],
    nodeClientOptions: { ...credentials, socket, pingInterval },
    sentinelClientOptions: { socket, pingInterval },
  });
}

/** Does not retry the first connection, so that its failure is reported at once. Later, the client reconnects. */
function serverClient({ createClient }: Redis, url: RedisUrl): Client {
  const { address, path, parameters, credentials } = url;
  let connected = false;
  const socket = {
    ...address,
    ...socketOf(url),
    reconnectStrategy: (retries: number) => connected && reconnectStrategy(retries),
  };
  const database = Number('path' in address ? (parameters.db ?? 0) : path);
  // The client's types do not allow a path together with the other options.
  const client = createClient({
    ...credentials,
    database,
    socket: socket as object,
    pingInterval,
  });
  client.on('ready', () => {
    connected = true;
  });
  return client;
}

/** How long to wait for the other nodes after the first has answered, in milliseconds. */
const grace = 250;

/**
 * Leaves out the nodes that accept a connection but do not answer. A client asks one node after the other, and would
 * wait for such a node until the time limit, even if the next one answers. Nodes that refuse the connection stay in
 * the list, since the client skips them at once. Never resolves if no node answers.
 */
async function respondingNodes(
  { createClient }: Redis,
  url: RedisUrl,
  connect: (client: Client) => Promise<void>,
): Promise<readonly Host[]> {
  const { scheme, hosts, credentials } = url;
  const silent = new Set(hosts);
  const connections = hosts.map(async (node) => {
    const client = createClient({
      ...(scheme.endsWith('+cluster') && credentials),
      socket: { ...node, ...socketOf(url), reconnectStrategy: false },
    });
    try {
      await connect(client);
    } finally {
      silent.delete(node);
      void close(client);
    }
  });
  const all = Promise.allSettled(connections);
  await Promise.any(connections).catch(() => all);
  await Promise.race([all, pause(grace)]);
  return hosts.filter((node) => !silent.has(node));
}

/** A request failed because the client is reconnecting. */
class LostConnection extends Error {
  /** With this code, `--wait` goes on. */
  readonly code = 'ECONNRESET';

  constructor(cause: unknown) {
    super('the connection to Redis was lost', { cause });
  }
}

/**
 * Makes the client reconnect when a request gets no answer within the store's timeout. By itself, a client only
 * replaces a closed connection, not one that went silent, for example because a router dropped it.
 */
function reconnectingAfterTimeouts(store: RedisStore, client: Client): Connection {
  let isClosed = false;
  let isReconnecting = false;
  const reconnect = async () => {
    // While disconnected, the client is reconnecting already.
    if (isClosed || isReconnecting || store.connected === false) return;
    isReconnecting = true;
    for (const length of growingPauses(50, 500)) {
      await close(client);
      if (isClosed) break;
      const isConnected = await client.connect().then(
        () => true,
        () => false,
      );
      if (isConnected && !isClosed) break;
      await pause(length);
    }
    isReconnecting = false;
  };
  const withTimeout =
    <Request extends unknown[], Answer>(ask: (...request: Request) => Promise<Answer>) =>
    (...request: Request): Promise<Answer> => {
      const limit = new TimeLimit(store.timeout, () => void reconnect());
      const answer = ask.apply(store, request).catch((cause) => {
        // The clients of clusters and sentinels then fail with various errors, even a TypeError.
        if (isReconnecting) throw new LostConnection(cause);
        throw cause;
      });
      return answer.finally(() => limit.end());
    };
  const { acquire, acquireShared, extend, release } = store;
  Object.assign(store, {
    acquire: withTimeout(acquire),
    acquireShared: withTimeout(acquireShared),
    extend: withTimeout(extend),
    release: withTimeout(release),
  });
  return {
    store,
    server: { kind: 'redis', client },
    close() {
      isClosed = true;
      // A client that is closed while it reconnects still completes that connection.
      client.unref?.();
      return close(client);
    },
  };
}

/** Closes the connection at once, if it is open. In node-redis 4, `destroy` is called `disconnect`. */
async function close(client: Client): Promise<void> {
  const { destroy = client.disconnect } = client;
  try {
    await destroy?.call(client);
  } catch {
    // It was not open.
  }
}
