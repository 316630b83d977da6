/**
 * Holds a lock. After a stop of more than its ttl, it reports what its lease says before any other code has run, and
 * then the result of the release. Arguments: store URL, name, ttl.
 */
import { tryAcquire } from 'dlock-js';
import { connectStore } from '../../../support/connect.js';

const [url = '', name = '', ttl = ''] = process.argv.slice(2);
const { store, close } = await connectStore(url);
const lease = await tryAcquire(store, name, { ttl: Number(ttl) });
if (!lease) throw new Error(`${name} should be free`);

let last = performance.now();
const timer = setInterval(async () => {
  const stopped = performance.now() - last;
  last = performance.now();
  if (stopped < Number(ttl)) return;
  clearInterval(timer);
  const { held, remaining, signal } = lease;
  process.send?.({ held, remaining, aborted: signal.aborted, released: await lease.release() });
  await close();
  process.disconnect?.();
}, 5);
process.send?.('held');
