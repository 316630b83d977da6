/** On every store: a restart loses no run, and a shutdown repeats none. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { type LockStore, once, subscribe } from 'dlock-js';
import { openStore } from 'dlock-js/open';
import { type Job, schedule } from 'dlock-js/schedule';
import { pause } from '../../../src/base/time/clock.js';
import { doneToken } from '../../../src/base/token-format.js';
import { periodAt, scheduledRecord } from '../../../src/schedule/format.js';
import { eventually } from '../../../src/testing/fixture.js';
import { everyStore, open } from '../../support/every-store.js';
import { day, withWallClock } from '../../support/wall-clock.js';
import { findSdkFromSources } from '../open/backends.js';

findSdkFromSources();

const [pattern, timeZone] = ['0 2 * * *', 'Europe/Berlin'];
const options = { ttl: '3s', timeout: '1m' } as const;

/** Schedules a new job, and stops it once the store knows of it. Resolves to when its first run is due. */
async function deploy(store: LockStore, name: string): Promise<number> {
  await using job = schedule(store, name, pattern, () => {}, { timeZone });
  const marker = scheduledRecord(name, `${pattern} ${timeZone}`);
  await eventually(
    'the job is registered',
    () => store.extend(marker, doneToken, 20 * day),
    60_000,
  );
  return Number(job.next);
}

// The wall clock is shared, so the stores take turns.
for (const { kind, skip, start } of everyStore) {
  test(`${kind}: new processes catch up the first run of a job once`, { skip }, async (t) => {
    await using running = await start();
    const name = `import on ${kind}`;
    await using first = await open(running.url, options);
    const due = await deploy(first, name);
    const outcomes: string[] = [];
    t.after(
      subscribe('scheduled-run', (event) => void outcomes.push(`${event.period} ${event.outcome}`)),
    );
    await withWallClock(due + 20_000 - Date.now(), async () => {
      await using second = await open(running.url, options);
      await using third = await open(running.url, options);
      let runs = 0;
      const jobs = [second, third].map((store) =>
        schedule(store, name, pattern, () => runs++, { timeZone }),
      );
      await eventually('both servers know the outcome', () => outcomes.length === 2, 90_000);
      await Promise.all(jobs.map((job) => job.stop()));
      const period = periodAt(due);
      assert.deepEqual([runs, outcomes.sort()], [1, [`${period} done`, `${period} ran`]]);
    });
  });
}

describe('work that ends just after its shutdown has begun is recorded', { concurrency: 2 }, () => {
  for (const { kind, skip, start } of everyStore) {
    test(kind, { skip }, async () => {
      await using running = await start();
      await using other = await openStore(running.url, { timeout: '1m' });
      const store = await openStore(running.url, { timeout: '1m' });
      let stopping: PromiseLike<void> | undefined;
      const job: Job = schedule(store, 'digest', pattern, async ({ signal }) => {
        stopping = job[Symbol.asyncDispose]();
        await pause(100);
        signal.throwIfAborted();
      });
      const due = Number(job.next);
      assert.equal((await job.run(new Date(due))).ran, true);
      await stopping;

      let closing: Promise<void> | undefined;
      await once(store, 'hook', '2026-11-24', () => {
        closing = store.close();
        return pause(100);
      });
      await closing;

      const done = { ran: false, reason: 'done' };
      assert.deepEqual(await once(other, 'digest', periodAt(due), () => {}), done);
      assert.deepEqual(await once(other, 'hook', '2026-11-24', () => {}), done);
    });
  }
});
