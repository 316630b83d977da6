/** The Redis stores with less common clients: older versions, iovalkey, a pool, and a function. */
import { RedisStore } from 'dlock-js/redis';
import { createClientPool } from 'redis';
import { clients, connected, type OpeningClient } from '../../../support/clients.js';
import { sharedRedis } from '../../../support/servers.js';
import { testClient } from '../shared/client-cases.js';

const url = await sharedRedis();

for (const name of ['node-redis 5', 'node-redis 4', 'ioredis 5', 'iovalkey'] as const) {
  testClient(name, async () => {
    const opened = await connected<OpeningClient>(clients[name](url));
    return { store: opened.createStore(), close: opened[Symbol.asyncDispose] };
  });
}

for (const name of ['a pool of node-redis 6', 'a function']) {
  const open = async () => {
    const pool = createClientPool({ url });
    await pool.connect();
    const send = (command: string, args: string[]) => pool.sendCommand([command, ...args]);
    return {
      store: new RedisStore(name === 'a function' ? send : pool),
      close: () => pool.destroy(),
    };
  };
  testClient(name, open, { watch: false });
}
