/** Checks that the results of each period are written exactly once, wherever the process is killed. */
import assert from 'node:assert/strict';
import type { ChildProcess } from 'node:child_process';
import { ended, startWorker } from '../../../support/workers.js';
import type { Message } from './workers/recorder.js';

/** The steps at which a process can kill itself, in their order. */
export const steps = [
  'the body begins',
  'the transaction has begun',
  'the lock on the period is about to pass on',
  'the period is recorded',
  'a part of the results is written',
  'all results are written',
  'the commit is on its way',
  'the transaction is committed',
  'once has returned',
] as const;
export type Step = (typeof steps)[number];

/**
 * Several processes compete for one job, period after period. Each kills itself at a step, and another one takes its
 * place, until `kills` processes have died. Then the last ones run some more periods, and are told to stop.
 *
 * @param first the number of the first step. The others follow in order.
 * @returns the last period that ran.
 */
export async function killAtEveryStep(
  url: string,
  job: string,
  first: number,
  kills: number,
): Promise<number> {
  const worker = new URL('./workers/recorder.ts', import.meta.url);
  const plan: Step[] = Array.from(
    { length: kills },
    (_, index) => steps[(first + index) % steps.length] as Step,
  );
  let lastPeriod = 0;
  const survivors = new Set<ChildProcess>();
  const post = async (): Promise<void> => {
    const step = plan.shift();
    const child = startWorker(worker, url, job, step ?? '');
    if (!step) survivors.add(child);
    child.on('message', ({ period }: Message) => {
      lastPeriod = Math.max(lastPeriod, period);
    });
    const how = await ended(child);
    if (step) {
      assert.equal(how, 'SIGKILL', `the process that was to die when ${step}`);
      return post();
    }
    assert.equal(how, 0);
  };
  const posts = Promise.all([post(), post(), post()]);
  const allDead = () => plan.length === 0 && survivors.size === 3;
  await Promise.race([posts, until(allDead)]);
  const goal = lastPeriod + 3;
  await Promise.race([posts, until(() => lastPeriod >= goal)]);
  for (const survivor of survivors) survivor.send('stop');
  await posts;
  return lastPeriod;
}

async function until(holds: () => boolean): Promise<void> {
  while (!holds()) await new Promise((resolve) => setTimeout(resolve, 20));
}
