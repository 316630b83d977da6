/**
 * Takes the lock, and ignores its signal forever. Reports when it got the lock, and when the lease was lost, in
 * milliseconds of the epoch. Arguments: URL, name of the lock, `ttl` and `maxHold`.
 */
import { acquire } from 'dlock-js';
import { openAnyStore } from '../../../support/any-store.js';

const [url = '', name = '', ttl, maxHold] = process.argv.slice(2);
const { store } = await openAnyStore(url);
const lease = await acquire(store, name, { ttl: Number(ttl), maxHold: Number(maxHold) });
lease.signal.addEventListener('abort', () => process.send?.(Date.now()));
process.send?.(Date.now());
setInterval(() => {}, 1_000);
