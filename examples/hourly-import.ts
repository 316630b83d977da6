/**
 * An import that every server schedules, and that runs once each hour. Start it on each server, with the URL of a
 * store that they share in `DLOCK_STORE`. To see a run every ten seconds, pass the pattern `'0-59/10 * * * * *'`.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { openStore } from 'dlock-js/open';
import { schedule } from 'dlock-js/schedule';

async function main(pattern = '0 * * * *'): Promise<void> {
  const store = await openStore(process.env.DLOCK_STORE);
  const job = schedule(store, 'import', pattern, ({ signal }, { time }) => runImport(time, signal));

  process.once('SIGTERM', async () => {
    await job.stop(); // another server takes over
    await store.close();
  });
}

/** A placeholder for the real import, which must stop when `signal` aborts. */
async function runImport(time: Date, signal: AbortSignal): Promise<void> {
  console.log(`importing ${time.toISOString()}`);
  await sleep(2_000, undefined, { signal });
}

if (process.argv[1] === fileURLToPath(import.meta.url)) void main(process.argv[2]);
