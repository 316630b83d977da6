/** The Redis stores with less common clients: older versions, a pool, and iovalkey. */
import { IoredisStore } from 'dlock-js/ioredis';
import { RedisStore } from 'dlock-js/redis';
import { Redis as Redis5 } from 'ioredis5';
import { Redis as Valkey } from 'iovalkey';
import { createClientPool } from 'redis';
import { createClient as createClient4 } from 'redis4';
import { createClient as createClient5 } from 'redis5';
import type { LockStore } from '../../../../src/store.js';
import { testStore } from '../../../../src/testing/index.js';
import { sharedRedis } from '../../../support/servers.js';

const url = await sharedRedis();

/** Opens a client and a store that uses it. */
type Open = () => Promise<{ store: LockStore; close(): unknown }>;

const ioredis = (client: Redis5 | Valkey) => ({
  store: new IoredisStore(client),
  close: () => client.disconnect(),
});

const clients: Record<string, Open> = {
  async 'node-redis 5'() {
    const client = await createClient5({ url }).connect();
    return { store: new RedisStore(client), close: () => client.destroy() };
  },
  async 'node-redis 4'() {
    const client = await createClient4({ url }).connect();
    return { store: new RedisStore(client), close: () => client.disconnect() };
  },
  'ioredis 5': async () => ioredis(new Redis5(url)),
  iovalkey: async () => ioredis(new Valkey(url)),
  async 'a pool of node-redis 6'() {
    const pool = createClientPool({ url });
    await pool.connect();
    return { store: new RedisStore(pool), close: () => pool.destroy() };
  },
};

for (const [name, open] of Object.entries(clients)) {
  testStore({
    name,
    cases: 'essential',
    // A pool cannot subscribe, so waiting processes poll.
    watch: !name.startsWith('a pool'),
    queue: true,
    sharing: true,
    async create() {
      const opened = await Promise.all([open(), open()]);
      const [{ store }, { store: other }] = opened;
      return { store, other, close: () => opened.forEach(({ close }) => void close()) };
    },
  });
}
