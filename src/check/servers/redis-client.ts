/** Reads the options of a Redis client, and duplicates it. */

import { IoredisStore } from '../../stores/redis/clients/ioredis.js';
import { RedisStore } from '../../stores/redis/index.js';
import { libraryOf } from '../../stores/shared/clients.js';
import type { ServerAccess } from '../../stores/shared/server-access.js';
import { where } from '../findings.js';
import type { Subject } from '../subject.js';
import { listenerFindings, type Reading } from './reading.js';

type Server = ServerAccess<'redis'>;
type ClientReading = Omit<Reading, 'location'>;

/** `database` is the one in the client's options. The application may have selected another since. */
export function readRedisClient(server: Server, { timeout }: Subject) {
  const { options } = Object(server.client);
  // node-redis has parsed its `url` into `socket`.
  const { host, port = 6_379, path } = Object(options?.socket ?? options);
  const address: string | undefined = path ?? (host && `${host}:${port}`);
  return {
    ...readers[libraryOf(server.client) ?? '']?.(server, timeout),
    address: options?.sentinels ? undefined : address,
    database: options ? `${options.database ?? options.db ?? 0}` : 'unknown',
  };
}

const readers: Partial<Record<string, (server: Server, timeout: number) => ClientReading>> = {
  redis: readNodeRedis,
  ioredis: readIoredis,
  '@valkey/valkey-glide': readGlide,
};

function neverReconnects(option: string): string {
  return `The client never reconnects, so after one lost connection, every request fails. Unless this is a short script, leave ${option} at its default.`;
}

function readNodeRedis({ client: given, prefix }: Server, timeout: number): ClientReading {
  const client = Object(given);
  const options = client.getMasters
    ? client._options && Object(client._options.defaults)
    : client.options;
  const duplicate = () => {
    const socket = { ...options?.socket, reconnectStrategy: false };
    const changes = { socket, disableOfflineQueue: false, clientSideCache: undefined };
    const copy = client.duplicate(changes).on('error', () => {});
    copy.connect().catch(() => {});
    const close = () => (copy.destroy ?? copy.disconnect).call(copy);
    return Object.assign(new RedisStore(copy, { prefix, timeout }), { close });
  };
  return {
    reachesOneServer: Boolean(client.getMasters || client.getSentinelNode),
    duplicate: client.duplicate && duplicate,
    findings: [
      ...where(
        [
          !options,
          'settings-unread',
          'The check cannot see the options of a sentinel or a pool of node-redis. Compare them with docs/stores/redis-clients.md in dlock-js.',
        ],
        [
          options?.socket?.reconnectStrategy === false,
          'client-setting',
          neverReconnects('reconnectStrategy'),
        ],
        [
          options && !(options.socket?.highWaterMark >= 2 ** 20),
          'client-setting',
          'node-redis writes little in each turn of the event loop, so a busy process serves fewer attempts, and a flood of its own commands can delay renewals. If the process sends thousands of commands a second, create the client with socket: { highWaterMark: 2 ** 20 }.',
        ],
      ),
      ...listenerFindings(client),
    ],
  };
}

function readIoredis({ client: given, prefix }: Server, timeout: number): ClientReading {
  const client = Object(given);
  if (client.isCluster) return { reachesOneServer: true, findings: [] };
  const { sentinels, socketTimeout, retryStrategy } = client.options;
  return {
    reachesOneServer: Boolean(sentinels),
    duplicate() {
      const changes = { enableOfflineQueue: true, retryStrategy: null };
      const copy = client.duplicate(changes).on('error', () => {});
      const close = () => copy.disconnect();
      return Object.assign(new IoredisStore(copy, { prefix, timeout }), { close });
    },
    findings: where(
      [
        !socketTimeout,
        'client-setting',
        'ioredis keeps a connection that no longer answers, and the leases on it are lost. Create the client with socketTimeout: 2_000.',
      ],
      [retryStrategy === null, 'client-setting', neverReconnects('retryStrategy')],
    ),
  };
}

function readGlide({ client }: Server, timeout: number): ClientReading {
  const { config } = Object(client);
  const requestTimeout = config && (config.requestTimeout ?? 250);
  return {
    reachesOneServer: 'invokeScriptWithRoute' in client,
    findings: where([
      requestTimeout < timeout,
      'client-setting',
      `GLIDE gives up after ${requestTimeout} ms, although the server may still carry out the request. Create the client with requestTimeout: ${timeout}.`,
    ]),
  };
}
