/**
 * A server of a fleet. It keeps taking one lock, carries a scheduled job, and logs both. On the message `stop`, it shuts
 * down. On `die`, it kills itself while it holds the lock.
 */
import { appendFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Library } from '../../support/released.js';

const [library = '', url, logFile = '', id] = process.argv.slice(2);
const { acquire, openStore, schedule }: Library = await import(library);
const log = (event: string, value: unknown) => appendFileSync(logFile, `${event} ${id} ${value}\n`);

let order: unknown;
process.once('message', (message) => {
  order = message;
});

const store = await openStore(url, { ttl: '10s' });
const job = schedule(store, 'job', '4s', (_, { time }) => log('run', time.getTime()), {
  attempts: 1,
  ttl: '2s',
});
while (order !== 'stop') {
  await using lease = await acquire(store, 'work');
  log('enter', lease.fence);
  await sleep(30);
  lease.assertHeld();
  log('leave', lease.fence);
  if (order === 'die') process.kill(process.pid, 'SIGKILL');
}
await job.stop({ wait: '10s' });
await store.close();
