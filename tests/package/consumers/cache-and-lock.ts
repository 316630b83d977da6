/**
 * Adds 50 to a counter in the cache, under a lock on the same client, in turns with a second process. Prints the last
 * value that it wrote. Arguments: the server, and 0 or 1 for the values that this process increases.
 */
import { setTimeout as delay } from 'node:timers/promises';
import { tryAcquire } from 'dlock-js';
import { MemcacheStore } from 'dlock-js/memcache';
import { RedisStore } from 'dlock-js/redis';
import { MemcacheClient } from 'memcache-client';
import { createClient } from 'redis';

async function connect(server: string) {
  if (server.startsWith('redis:')) {
    const client = await createClient({ url: server }).connect();
    return {
      store: new RedisStore(client),
      get: (key: string) => client.get(key),
      set: (key: string, value: string) => client.set(key, value),
      close: () => client.close(),
    };
  }
  const client = new MemcacheClient({ server });
  return {
    store: new MemcacheStore(client),
    get: async (key: string) => (await client.get<string>(key))?.value,
    set: (key: string, value: string) => client.set(key, value),
    close: () => client.shutdown(),
  };
}

const [server = '', side = ''] = process.argv.slice(2);
const { store, get, set, close } = await connect(server);

/** Resolves to the new value, or to 0 if it is not the turn of this process. */
async function increase(): Promise<number> {
  await using lease = await tryAcquire(store, 'import');
  if (!lease) return 0;
  await set('holder', side);
  const count = Number((await get('count')) ?? 0);
  const isTurn = count % 2 === Number(side);
  if (isTurn) await set('count', `${count + 1}`);
  if ((await get('holder')) !== side) throw new Error('the lock has two holders');
  return isTurn ? count + 1 : 0;
}

let last = 0;
while (last < 99) {
  [, last] = await Promise.all([set('page', 'x'), increase(), get('missing')]);
  await delay(Math.random() * 3);
}
await close();
console.log(`${last}`);
