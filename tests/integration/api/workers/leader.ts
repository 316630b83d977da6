/**
 * Leads until it gets a message. Reports each refusal, and repeatedly the times at which its lease was valid. After the
 * message, its body takes a while to end. Arguments: URL; name of the lock; ttl in milliseconds.
 */
import { setTimeout as delay } from 'node:timers/promises';
import { type Lease, lead, subscribe } from 'dlock-js';
import { connectStore } from '../../../support/connect.js';
import type { Told } from '../leaders.js';

const [url = '', name = '', ttl = ''] = process.argv.slice(2);
const tell = (told: Told) => process.send?.(told);

const { store } = await connectStore(url);
subscribe('refused', () => tell({ event: 'refused' }));

let bodies = 0;
async function body(lease: Lease): Promise<void> {
  const { fence = NaN, signal } = lease;
  bodies += 1;
  tell({ event: 'begins', fence, bodies });
  while (!signal.aborted) {
    // The time is read first: a lease that is valid after that moment was valid at that moment.
    const at = Date.now();
    if (lease.held) tell({ event: 'leads', fence, at });
    await delay(10);
  }
  await delay(300);
  bodies -= 1;
  tell({ event: 'ends' });
}

const stop = new AbortController();
process.once('message', () => stop.abort());
await lead(store, name, body, { ttl: Number(ttl), signal: stop.signal }).catch((error) => {
  if (error !== stop.signal.reason) throw error;
});
process.exit();
