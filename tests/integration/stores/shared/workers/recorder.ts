/**
 * Runs a job, period after period, each in a transaction that records it. Arguments: URL of the database, job, and the
 * step at which the process kills itself. Without a step, it runs until it is told to stop.
 */
import { setTimeout as delay } from 'node:timers/promises';
import { LeaseLostError, once, StoreError } from 'dlock-js';
import { openResults } from '../../../../support/results.js';
import type { Step } from '../exactly-once.js';

export interface Message {
  /** A period has finished. */
  readonly period: number;
}

const [url = '', job = '', fatal = ''] = process.argv.slice(2);
const { store, transaction, lastPeriod } = await openResults(url);

/** Kills the process. Only requests that it has already sent can still take effect. */
function reach(step: Step): void {
  if (step === fatal) process.kill(process.pid, 'SIGKILL');
}

let running = true;
process.on('message', () => {
  running = false;
});

/** Runs the period. False if it is not finished yet, here or in another process. */
async function finish(period: number): Promise<boolean> {
  const outcome = await once(
    store,
    job,
    `2026-11-24T05 run ${period}`,
    async (_lease, run) => {
      reach('the body begins');
      await transaction(async ({ query, write }, onCommit) => {
        reach('the transaction has begun');
        await run.recordIn((text, values) => {
          // The store may send other statements first.
          if (/^\s*UPDATE/m.test(text)) reach('the lock on the period is about to pass on');
          return query(text, values);
        });
        reach('the period is recorded');
        await write(job, period);
        reach('a part of the results is written');
        await write(job, period);
        reach('all results are written');
        onCommit(() => reach('the commit is on its way'));
      });
      reach('the transaction is committed');
    },
    { wait: Infinity, ttl: 1_000 },
  );
  if (outcome.ran) reach('once has returned');
  return outcome.ran || outcome.reason === 'done';
}

for (let period = 1; running;) {
  // The processes that should survive leave the periods to the others. Otherwise they would always be the first.
  if (!fatal) await delay(Math.random() * 100);
  try {
    period = Math.max(period, await lastPeriod(job));
    if (!(await finish(period))) continue;
    process.send?.({ period } satisfies Message);
    period += 1;
  } catch (error) {
    // A busy machine may stop for longer than the ttl. Then the same period runs again.
    if (!(error instanceof LeaseLostError || error instanceof StoreError)) throw error;
  }
}
// A client that gets a late request in the background may connect again, and stay open.
process.exit();
