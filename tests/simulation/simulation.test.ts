/**
 * Runs the library in a simulated world: processes, clocks, messages and servers that fail at random. Every invariant
 * is checked after each step.
 *
 * - A **run** plays a script (`script.ts`), which `scenarios.ts` generates: who calls the library when, and which
 *   faults occur. Each simulated process has its own copy of the library (`core.ts`) and its own clocks (`process.ts`).
 * - The **invariants** are listed in `invariants.ts`, which also says how to add one.
 * - The **search** (`search/`) plays short scripts with every choice of one or two late, lost or repeated requests.
 * - A **mutant** is a change that breaks the library, and that the simulation must notice. To add one, write its exact
 *   source text and a replacement into a file `*-mutants.ts`, and run `npm run stress mutants PART_OF_ITS_NAME`.
 *
 * These tests always make the same few runs. `npm run stress simulation` makes many random ones; so does
 * `DLOCK_SIMULATION_RUNS=10000` here. A run that fails is shrunk, and printed step by step. Set the
 * `DLOCK_SIMULATION_SEED` and `DLOCK_SIMULATION_PATH` that it prints to repeat it. A script that has found a
 * fault goes into `regressions.ts`.
 */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import * as fc from 'fast-check';
import { compileCore } from './core.js';
import { regressions } from './regressions.js';
import { play } from './run.js';
import { scripts } from './scenarios.js';
import { simulate, story } from './simulate.js';

const {
  DLOCK_SIMULATION_RUNS: runs,
  DLOCK_SIMULATION_SEED: seed = runs ? undefined : '1',
  DLOCK_SIMULATION_PATH: path,
} = process.env;

const makeCore = await compileCore();

for (const [title, kind, usual] of [
  ['one lock on one server', 'core', 400],
  ['several locks and leaders', 'several', 100],
  ['one lock on a quorum of three servers', 'quorum', 100],
  ['callers that wait through outages', 'outages', 150],
  ['the queue of MemcacheStore', 'memcached', 150],
] as const) {
  test(`no invariant breaks: ${title}`, async (context) => {
    const { failure, figures } = await simulate(makeCore, {
      scripts: scripts[kind],
      runs: Number(runs ?? usual),
      ...(seed && { seed: Number(seed) }),
      ...(path && { path }),
    });
    for (const figure of figures) context.diagnostic(figure);
    if (failure) assert.fail(failure);
  });
}

describe('the fixed scripts break no invariant', () => {
  for (const { title, script } of regressions) {
    test(title, async () => {
      await play(makeCore, script);
    });
  }
});

test('the same seed repeats a run exactly, with the same tokens and times', async () => {
  for (const script of await fc.sample(scripts.core, { seed: 1, numRuns: 50 })) {
    assert.equal(await story(makeCore, script), await story(makeCore, script));
  }
});
