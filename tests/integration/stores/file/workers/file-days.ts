/**
 * A process for which a day passes in a few milliseconds. It takes locks that other processes clean up, and writes the
 * next line of a log under each lock. Arguments: directory of the locks, directory of the logs, milliseconds of a day,
 * start time. It reports each grant and each removal, and stops when it gets a message.
 */
import fs, { appendFile, readFile } from 'node:fs/promises';
import { syncBuiltinESMExports } from 'node:module';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { FileStore } from 'dlock-js/file';
import { clock, useClock } from '../../../../../src/base/time/clock.js';
import { sweep } from '../../../../../src/stores/file/sweep.js';
import { day } from '../../../../support/wall-clock.js';

const [locks = '', logs = '', dayLength = '', start = ''] = process.argv.slice(2);

const { rmdir } = fs;
fs.rmdir = async (...args) => {
  await rmdir(...args);
  process.send?.('removals');
};
syncBuiltinESMExports();

// All processes of the machine still see the same time. It only passes faster.
const epoch = Number(start);
const real = clock;
useClock({
  ...real,
  wall: () => epoch + (real.wall() - epoch) * (day / Number(dayLength)),
});

const store = new FileStore(locks, { timeout: 60_000 });
let isOver = false;
process.once('message', () => (isOver = true));
for (let round = 0; !isOver; round++) {
  const name = `import-${Math.floor(Math.random() * 16)}`;
  const token = `${process.pid}-${round}`;
  // Longer than the whole test, so that only a fault can end a lease.
  const attempt = await store.acquire(name, token, 1e6 * day);
  if (attempt.granted) {
    const log = join(logs, name);
    const lines = (await readFile(log, 'utf8').catch(() => '')).split('\n').length;
    await appendFile(log, `${lines} ${attempt.fence}\n`);
    if (!(await store.release(name, token))) throw new Error(`${name} was lost`);
    process.send?.('grants');
  }
  if (round % 2) await sweep(locks);
  else await sleep(Math.random() * 10);
}
process.exit();
