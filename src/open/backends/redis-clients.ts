/** Creates a client of node-redis 4, 5 or 6: for a server, for a cluster, or through sentinels. */
import { reasonOf } from '../../base/errors/errors.js';
import { spread } from '../../base/time/pauses.js';
import type { RedisClient } from '../../stores/redis/index.js';
import type { ClientContext } from '../backend.js';
import { type Host, hostAndPort } from '../hosts.js';
import type { Credentials, StoreUrl } from '../url.js';
import { type Ask, type KnownNodes, readCluster, readSentinel } from './redis-nodes.js';
import { protocolOf, type TlsOf } from './redis-settings.js';
import { SocketSignal } from './socket-signal.js';

/** The functions of node-redis that create clients. The types of their options differ from one version to the next. */
export type Redis = Record<`create${'Client' | 'Cluster' | 'Sentinel'}`, Create>;
type Create = (options: never) => unknown;

/** What clients for servers, clusters and sentinels have in common. */
interface Client extends RedisClient {
  on(event: 'error' | 'ready', listener: (error: unknown) => void): unknown;
  sendCommand(words: string[]): Promise<unknown>;
  unref?(): void;
  destroy?(): unknown;
  disconnect?(): Promise<unknown>;
}

export interface RedisSettings {
  readonly url: StoreUrl;
  readonly login: Credentials;
  readonly database: number;
  readonly tls: TlsOf;
  readonly nodes: KnownNodes;
  /** The store's time limit for one answer, in milliseconds. */
  readonly timeout: number;
}

/** How often a client pings its sentinel, in milliseconds. A silent sentinel would not tell it about a new master. */
const pingInterval = 2_000;

/**
 * In each pass of the event loop, node-redis writes only until its socket has this many bytes. The default of
 * 64 KiB is some 240 requests: too few for a busy process, whose attempts would pile up.
 */
const highWaterMark = 2 ** 20;

/** Tries once to connect to a server, to a cluster, or through sentinels. */
export class RedisClients {
  readonly #redis: Redis;
  readonly #settings: RedisSettings;
  readonly #context: ClientContext;
  /** Closes all sockets. Closing a client does not close the sockets that are still connecting or logging in. */
  readonly #sockets = new SocketSignal();
  #state: 'connecting' | 'connected' | 'closed' = 'connecting';

  constructor(redis: Redis, settings: RedisSettings, context: ClientContext) {
    this.#redis = redis;
    this.#settings = settings;
    this.#context = context;
  }

  async connect(): Promise<Client> {
    const { scheme } = this.#settings.url;
    this.#context.atClose(() => {
      this.#state = 'closed';
      queueMicrotask(() => this.#sockets.closeAll());
    });
    const client = await (scheme.endsWith('+cluster')
      ? this.#toCluster()
      : scheme.endsWith('+sentinel')
        ? this.#throughSentinels()
        : this.#toServer());
    if (this.#state === 'connecting') this.#state = 'connected';
    return client;
  }

  #toServer(): Promise<Client> {
    const { url, database } = this.#settings;
    const { address } = url;
    const socket = { ...address, ...this.#socket('host' in address ? address.host : '') };
    const options = { ...this.#options, database, socket };
    return this.#open(
      this.#redis.createClient,
      options,
      this.#mayCrash ? pingWhenReady : undefined,
    );
  }

  async #toCluster(): Promise<Client> {
    const { login, nodes } = this.#settings;
    const { node } = await nodes.find((each) => readCluster(this.#asking(each, login), each));
    return this.#open(this.#redis.createCluster, {
      ...this.#protocol,
      rootNodes: [{ socket: node }],
      // The nodes cannot be given `pingWhenReady`. From 4.6.11 on, CLIENT SETINFO does the same, and may fail.
      defaults: {
        ...this.#options,
        socket: this.#socket(node.host),
        disableClientInfo: !this.#mayCrash,
      },
      // This is the only way to give each node the TLS options for its own name.
      nodeAddressMap: (address: string) => {
        const [, host = '', port] = /^(.*):(\d+)$/.exec(address) ?? [];
        return {
          host: host || node.host,
          port: Number(port),
          ...this.#settings.tls(host || node.host),
        };
      },
      // A lock is on one node, so there is no need to connect to the others, or to wait for them.
      minimizeConnections: true,
    });
  }

  async #throughSentinels(): Promise<Client> {
    const { url, database, nodes } = this.#settings;
    const [name = ''] = url.segments;
    const { sentinel_username: username, sentinel_password: password } = url.parameters;
    const login = { ...(username && { username }), ...(password && { password }) };
    const { node, master = '' } = await nodes.find((each) =>
      readSentinel(this.#asking(each, login), name).catch((cause) => {
        throw new Error(`the sentinel ${hostAndPort(each)} failed: ${reasonOf(cause)}`, { cause });
      }),
    );
    const socket = { ...this.#socket(node.host), socketTimeout: this.#context.timeLimit };
    const others = nodes.all.filter((each) => hostAndPort(each) !== hostAndPort(node));
    // If the master refuses the connection, this client neither fails nor emits an error.
    return new Promise((resolve, reject) => {
      this.#open(this.#redis.createSentinel, {
        ...this.#protocol,
        name,
        sentinelRootNodes: [node, ...others],
        // Before node-redis 6.4, the client would otherwise send simultaneous requests one after another.
        reserveClient: true,
        nodeClientOptions: { ...this.#options, database, socket: this.#socket(master, reject) },
        sentinelClientOptions: { ...unannounced, ...login, socket, pingInterval },
      }).then(resolve, reject);
    });
  }

  /** Returns a function that sends commands to this node, over a new connection that it closes afterwards. */
  #asking(node: Host, login: Credentials): Ask {
    return async (...commands) => {
      const socket = { ...node, ...this.#socket(node.host), reconnectStrategy: giveUp };
      const options = { ...unannounced, ...login, RESP: 2, socket };
      const client = await this.#open(this.#redis.createClient, options);
      try {
        return await Promise.all(commands.map((words) => client.sendCommand(words)));
      } finally {
        close(client).catch(() => {});
      }
    };
  }

  async #open(
    create: Create,
    options: object,
    prepare?: (client: Client) => void,
  ): Promise<Client> {
    const { atClose, failed } = this.#context;
    if (this.#state === 'closed') throw new Error('the client has been closed');
    const client = create(options as never) as Client;
    atClose(() => close(client));
    // Early versions wrap the cause of a connection that they give up.
    client.on('error', (error) => failed(Object(error).socketError ?? error));
    prepare?.(client);
    await client.connect();
    return client;
  }

  /**
   * Whether a full server could crash the process. node-redis 4 crashes if the server's error arrives while no command
   * is waiting for a reply. With a password or a database, AUTH or SELECT is waiting.
   */
  get #mayCrash(): boolean {
    const { database, login } = this.#settings;
    const isVersion4 = !this.#redis.createSentinel;
    return isVersion4 && database === 0 && !login.password;
  }

  get #protocol() {
    return protocolOf(this.#settings.url);
  }

  /**
   * The options for connections that carry locks. The offline queue is off: a queued request would be sent behind a
   * SELECT that the server may refuse, and so to database 0.
   */
  get #options() {
    return {
      ...unannounced,
      ...this.#protocol,
      ...this.#settings.login,
      disableOfflineQueue: true,
    };
  }

  /** @param onRefused is called if the first connection fails. */
  #socket(host: string, onRefused?: (cause: unknown) => void) {
    const { timeLimit, lost } = this.#context;
    const { signal } = this.#sockets;
    // The first connection is not retried, so that its failure is reported at once. Later, the client and its
    // duplicates reconnect, but slowly: the next request tries new clients, too.
    const reconnectStrategy = (retries: number, cause: unknown) => {
      if (this.#state === 'connecting') onRefused?.(cause);
      if (this.#state !== 'connected') return giveUp(retries, cause);
      lost(cause ?? new Error('the connection was lost'));
      // The pause keeps the process alive, even after the client is closed.
      return spread(Math.min(50 * 4 ** retries, Math.max(this.#settings.timeout, 1_000), 3_000));
    };
    return {
      ...this.#settings.tls(host),
      connectTimeout: timeLimit,
      highWaterMark,
      reconnectStrategy,
      signal,
    };
  }
}

/** A strategy that never reconnects. Before 4.6, node-redis passes no cause, and takes false for a pause of 0 ms. */
function giveUp(_retries: number, cause: unknown): false | Error {
  return cause === undefined && new Error('not connected');
}

/**
 * A server that is full says so unasked, and hangs up. node-redis 4 then ends the process, unless a command is waiting
 * for a reply.
 */
function pingWhenReady(client: Client): void {
  client.on('ready', () => client.sendCommand(['PING']).catch(() => {}));
}

/** Without these options, a client sends CLIENT commands, which a user with few permissions may not run. */
const unannounced = { disableClientInfo: true, maintNotifications: 'disabled' };

/** Rejects if the client is not open. In node-redis 4, `destroy` is called `disconnect`. */
async function close(client: Client): Promise<void> {
  const { destroy = client.disconnect } = client;
  // Where sockets ignore a signal, a client that is closed while it connects still completes that connection.
  client.unref?.();
  await destroy?.call(client);
}
