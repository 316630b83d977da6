/** Opens stores of ioredis and node-redis that connect through Sentinel. */
import { IoredisStore } from 'dlock-js/ioredis';
import { RedisStore } from 'dlock-js/redis';
import { Redis } from 'ioredis';
import { createSentinel } from 'redis';
import type { ConnectedStore } from './connect.js';
import type { SentinelGroup } from './servers/sentinel.js';

/** The clients report every failed connection. The tests check what the requests report. */
const ignore = () => {};

export async function openNodeRedis(
  { name, sentinels }: SentinelGroup,
  options: { timeout?: number } = {},
  create = createSentinel,
): Promise<ConnectedStore> {
  // `destroy` misses a subscription that is still connecting. If its master has died, it would keep the process alive.
  const reconnectStrategy = (retries: number): number | false =>
    client.isOpen && Math.min(50 * 2 ** retries, 2_000);
  const client = create({
    name,
    sentinelRootNodes: [...sentinels],
    nodeClientOptions: { socket: { reconnectStrategy } },
  });
  client.on('error', ignore);
  await client.connect();
  return { store: new RedisStore(client, options), close: () => client.destroy() };
}

export async function openIoredis(
  { name, sentinels }: SentinelGroup,
  options: { timeout?: number } = {},
): Promise<ConnectedStore> {
  const client = new Redis({ name, sentinels: [...sentinels], failoverDetector: true });
  client.on('error', ignore);
  return { store: new IoredisStore(client, options), close: async () => client.disconnect() };
}
