/**
 * `npm run stress mutants`: breaks the code in one way after another, and checks that the simulation notices each. Exits with
 * 1 if a mutant survives. Arguments select mutants by a part of their name or file, or by their group: `server`,
 * `core`, `waiting`, `load`, `sharing`, `several`, `quorum`, `outages`, `memcached` or `schedule`.
 */
import { compileCore, type Mutant } from './core.js';
import { Violation } from './invariants.js';
import { mutantGroups } from './mutant-groups.js';
import { regressions } from './regressions.js';
import { type MakeCore, play } from './run.js';
import { scripts } from './scenarios.js';
import { simulate } from './simulate.js';

/** The number of runs in which a mutant must be caught, and their seed. */
const { DLOCK_SIMULATION_RUNS: runs = '50000', DLOCK_SIMULATION_SEED: seed = '1' } = process.env;

/** Not a mutant of the library: here, the simulated server takes a lock in two writes, and may fail in between. */
const carelessServer = {
  group: 'server',
  name: 'a server that fails in the middle of an acquire leaves a holder that keeps nobody out',
  mutant: undefined,
  scripts: scripts.core.map((script) => ({
    ...script,
    server: { ...script.server, careless: true },
  })),
};

const all = [
  carelessServer,
  ...mutantGroups.flatMap(({ group, mutants, scripts }) =>
    mutants.map((mutant: Mutant) => ({ group, name: mutant.name, mutant, scripts })),
  ),
];
const selectors = process.argv.slice(2);
const selected = all.filter(
  ({ group, name, mutant }) =>
    selectors.length === 0 ||
    selectors.some((part) => part === group || name.includes(part) || mutant?.file.includes(part)),
);

const width = Math.max(...selected.map(({ name }) => name.length));
let survivors = 0;
for (const { name, mutant, scripts } of selected) {
  const makeCore = await compileCore(mutant);
  const replayed = await replay(makeCore);
  const { runs: needed, error } = replayed
    ? { runs: 'replay', error: replayed }
    : await simulate(makeCore, {
        scripts,
        runs: Number(runs),
        seed: Number(seed),
        stopsAtFirst: true,
      });
  const caught = error instanceof Violation ? error.invariant : error && `${error}`.split('\n')[0];
  if (!error) survivors += 1;
  console.log(`${name.padEnd(width)}  ${`${needed}`.padStart(6)}  ${caught ?? 'SURVIVED'}`);
}
console.log(`${selected.length - survivors} of ${selected.length} mutants caught`);
if (survivors > 0) process.exitCode = 1;

/** Plays the scripts that have found a fault before. */
async function replay(makeCore: MakeCore): Promise<unknown> {
  for (const { script } of regressions) {
    try {
      await play(makeCore, script);
    } catch (error) {
      return error;
    }
  }
  return undefined;
}
