/** RedisStore on a server that saves every change: locks survive a restart. */
import { RedisStore } from 'dlock-js/redis';
import { createClient } from 'redis';
import { testStore } from '../../../../src/testing/index.js';
import { startRedis } from '../../../support/servers.js';

testStore({
  name: 'RedisStore, a server that saves every change',
  queue: true,
  sharing: true,
  persistent: true,
  cases: 'essential',
  async create() {
    const server = await startRedis('--appendonly yes --appendfsync always'.split(' '));
    const open = async () => {
      const client = createClient({ url: server.url }).on('error', () => {});
      return { client: await client.connect(), store: new RedisStore(client) };
    };
    const [one, two] = [await open(), await open()];
    return {
      store: one.store,
      other: two.store,
      async restart() {
        await server.restart();
        return one.store;
      },
      async close() {
        for (const { client } of [one, two]) client.destroy();
        await server.stop();
      },
    };
  },
});
