/**
 * Makes sure that another token holds a lock, and reports that. At the first message, it waits for that lock for a
 * second. Then it shuts down, and must exit by itself.
 */
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { DlockError, locked, settled } from 'dlock-js';
import { clients } from './clients.js';

const [client = '', url = ''] = process.argv.slice(2);
const [store, end] = (await clients[client]?.open(url)) ?? process.exit(64);
const name = randomUUID();
await store.acquire(name, 'another', 600_000);
process.send?.('ready');

await once(process, 'message');
process.disconnect?.();
await locked(store, name, () => {}, { wait: 1_000 }).catch((error) => {
  if (!(error instanceof DlockError)) throw error;
});
await settled(store, { wait: 1_000 });
await end();
