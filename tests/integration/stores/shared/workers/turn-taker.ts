/**
 * Takes the lock, works and releases it, again and again after a start signal until the time is over, at least once.
 * Then it reports its turns. If the start signal is `together`, it tells the test when it has had enough turns, and
 * goes on until the test says that all processes have.
 *
 * Arguments: the client, by its name in clients.ts, or nothing; URL; name of the lock; milliseconds of work; total
 * milliseconds; limit.
 */
import { once } from 'node:events';
import { setTimeout as delay } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { acquire } from 'dlock-js';
import { FileStore } from 'dlock-js/file';
import { clients } from '../../../../support/clients.js';
import { openStore } from '../../../../support/stores.js';

const [client = '', url = '', name = '', work = '', duration = '', limit = ''] =
  process.argv.slice(2);

/** On a slow machine, processes that change the same files may take longer than the default time limit. */
const openFiles = () => new FileStore(fileURLToPath(url), { timeout: 60_000 });
const store = client
  ? (await clients[client as keyof typeof clients](url)).createStore()
  : url.startsWith('file:')
    ? openFiles()
    : (await openStore(url)).store;
process.send?.('ready');
const [signal] = await once(process, 'message');

/** More than the assertions of `turn-taker.ts` need, since they do not count the first and the last turns. */
const enough = 6;
let isOver = signal !== 'together';
process.once('message', () => {
  isOver = true;
});
const fences: (number | undefined)[] = [];
/** When each turn began and ended, in milliseconds of the epoch, to compare them with those of other processes. */
const times: number[] = [];
const ends: number[] = [];
let longestWait = 0;
const end = performance.now() + Number(duration);
do {
  const start = performance.now();
  const lease = await acquire(store, name, { limit: Number(limit) });
  longestWait = Math.max(longestWait, performance.now() - start);
  fences.push(lease.fence);
  times.push(Date.now());
  await delay(Number(work));
  ends.push(Date.now());
  await lease.release();
  if (signal === 'together' && fences.length === enough) process.send?.('enough');
} while (performance.now() < end || !isOver);
process.send?.({ fences, times, ends, longestWait }, () => process.exit());
