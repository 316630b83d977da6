/**
 * An import that every server schedules, and that runs once each hour. Start it on each server, with the URL of a
 * store that they share in `DLOCK_STORE`. To see a run every minute, pass the interval `1m`.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { openStore } from 'dlock-js/open';
import { schedule } from 'dlock-js/schedule';

async function main(pattern = '0 * * * *'): Promise<void> {
  const store = await openStore(process.env.DLOCK_STORE);
  const job = schedule(
    store,
    'import',
    pattern,
    ({ signal }, { time }) => runImport(time, signal),
    { maxHold: '10m' },
  );

  // A deployment lets a running import finish. If that takes over 25 seconds, it is aborted, and another server, or this
  // one after its restart, does the run again. Keep the wait below the time that your platform allows before SIGKILL.
  const shutDown = async () => {
    await job.stop({ wait: '25s' });
    await store.close();
  };
  process.once('SIGTERM', shutDown).once('SIGINT', shutDown);
}

/** A placeholder for the real import, which must stop when `signal` aborts. */
async function runImport(time: Date, signal: AbortSignal): Promise<void> {
  console.log(`importing ${time.toISOString()}`);
  await sleep(2_000, undefined, { signal });
  console.log('imported');
}

if (process.argv[1] === fileURLToPath(import.meta.url)) void main(process.argv[2]);
