/**
 * Runs `schedule` in a simulated fleet. `../simulation.test.ts` describes the machinery and its variables.
 *
 * - `scenarios.ts` generates a script: kills, stops, reloads, deployments, outages, lost replies, a store that forgets, clocks
 *   that differ, bodies that throw, hang or block, runs by hand, and many schedules behind a slow store. Requests
 *   arrive late or twice, and the store may be a quorum whose members fail.
 * - `run.ts` plays it, with a `Member` for each process. They write what they see into the `History`. The
 *   `Network` of each decides what happens to its messages.
 * - `beginnings.ts` checks each body that begins, and `verdict.ts` each run at the end. `progress.ts` checks that
 *   each attempt and each report has come in time, and `catch-up.ts` what new processes do about a run that nobody began.
 *
 * `npm run stress simulation schedule groups` makes many random runs, without the option `concurrency` and with it.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { compileCore } from '../core.js';
import { scripts } from '../scenarios.js';
import { simulate, story } from '../simulate.js';

const {
  DLOCK_SIMULATION_RUNS: runs,
  DLOCK_SIMULATION_SEED: seed = runs ? undefined : '1',
  DLOCK_SIMULATION_PATH: path,
} = process.env;

const makeCore = await compileCore();

const kinds = [
  ['a fleet with schedules', scripts.schedule, 60],
  ['a fleet whose jobs share a limit', scripts.groups, 20],
] as const;

for (const [title, scripts, usualRuns] of kinds)
  test(`no invariant breaks: ${title}`, async (context) => {
    const { failure, figures } = await simulate(makeCore, {
      scripts,
      runs: Number(runs ?? usualRuns),
      ...(seed && { seed: Number(seed) }),
      ...(path && { path }),
    });
    for (const figure of figures) context.diagnostic(figure);
    if (failure) assert.fail(failure);
  });

test('the same seed repeats the life of a fleet exactly', async () => {
  for (const script of await fc.sample(scripts.schedule, { seed: 1, numRuns: 3 })) {
    assert.equal(await story(makeCore, script), await story(makeCore, script));
  }
});
