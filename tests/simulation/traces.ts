/**
 * `npm run stress traces`: plays the same scripts on the working tree and on a commit, and compares all events of each run.
 * Argument: the commit (default: HEAD). Exits with 1 at the first run that differs.
 */
import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import * as fc from 'fast-check';
import { sourcesOf } from '../support/released.js';
import { compileCore } from './core.js';
import { regressions } from './regressions.js';
import type { AnyScript } from './run.js';
import { scripts } from './scenarios.js';
import { story } from './simulate.js';

const [commit = 'HEAD'] = process.argv.slice(2);
const { DLOCK_SIMULATION_RUNS: runs = '1000', DLOCK_SIMULATION_SEED: seed = '1' } = process.env;

const checkout = await sourcesOf(commit);
assert.ok(checkout, `${commit} is not a commit of this repository`);
const [before, after] = [await compileCore(undefined, checkout), await compileCore()];
const knowsGroups = existsSync(join(checkout, 'src/schedule/group.ts'));

await compare(
  'regressions',
  regressions.map(({ script }) => script),
);
for (const [kind, arbitrary] of Object.entries(scripts)) {
  // A fleet takes about ten times as long as another run.
  const numRuns = Math.ceil(Number(runs) / (kind === 'schedule' || kind === 'groups' ? 10 : 1));
  await compare(kind, await fc.sample<AnyScript>(arbitrary, { numRuns, seed: Number(seed) }));
}

async function compare(kind: string, all: readonly AnyScript[]): Promise<void> {
  const known = all.filter((script) => knowsGroups || !Object(script).options?.concurrency);
  for (const script of known) {
    const [then, now] = [await story(before, script), await story(after, script)];
    if (then === now) continue;
    console.log(`${kind}: a run differs\n${firstDifference(then.split('\n'), now.split('\n'))}`);
    process.exit(1);
  }
  const unknown = all.length - known.length;
  const skipped = unknown > 0 ? `; ${unknown} use "concurrency", which ${commit} lacks` : '';
  console.log(`${kind}: ${known.length} runs are the same${skipped}`);
}

/** The first event that differs, with those that lead to it, and the script. */
function firstDifference(then: string[], now: string[]): string {
  const at = then.findIndex((line, index) => line !== now[index]);
  const leading = then.slice(Math.max(0, at - 20), at).map((line) => `  ${line}`);
  return [...leading, `- ${then[at]}`, `+ ${now[at]}`, '', then.at(-1)].join('\n');
}
