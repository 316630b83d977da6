/**
 * `npm run stress mutants`: breaks the code in one way after another, and checks that an invariant catches each. Exits with
 * 1 if a mutant survives, is stale, or ends a run with any other error, which shows nothing about the invariants.
 * Arguments select mutants by a part of their name or file, or by their group: `server`, `core`, `waiting`, `load`,
 * `sharing`, `several`, `quorum`, `outages`, `memcached`, `schedule`, `groups` or `search`.
 */
import type * as fc from 'fast-check';
import { compileCore, type Mutant } from './core.js';
import { Violation } from './invariants.js';
import { mutantGroups } from './mutant-groups.js';
import { regressions } from './regressions.js';
import { type AnyScript, type MakeCore, play } from './run.js';
import { scripts } from './scenarios.js';
import type { Script } from './script.js';
import { searchMutants } from './search/mutants.js';
import { scenarioCalled } from './search/scenarios.js';
import { type Scenario, search } from './search/search.js';
import { simulate } from './simulate.js';
import { unknownNameIn } from './stale-mutants.js';

/** The number of runs in which a mutant must be caught, and their seed. */
const { DLOCK_SIMULATION_RUNS: runs = '50000', DLOCK_SIMULATION_SEED: seed = '1' } = process.env;

interface Hunt {
  readonly group: string;
  readonly name: string;
  /** Absent if the fault is in the simulated server. */
  readonly mutant?: Mutant;
  /** Resolves to the error that has revealed the fault, if there was one, and to the number of runs until then. */
  find(makeCore: MakeCore): Promise<{ runs: number | 'replay'; error: unknown }>;
}

const all: Hunt[] = [
  {
    group: 'server',
    name: 'a server that fails in the middle of an acquire leaves a holder that keeps nobody out',
    find: atRandom(
      scripts.core.map((script) => ({ ...script, server: { ...script.server, careless: true } })),
    ),
  },
  ...mutantGroups.flatMap(({ group, mutants, scripts }) =>
    mutants.map((mutant) => ({ group, name: mutant.name, mutant, find: atRandom(scripts) })),
  ),
  ...['to a caller with a longer ttl', 'from a reader to a writer'].map((how) => {
    const scenario = scenarioCalled(`a place that passes ${how}`);
    const script = scenario.script as Script;
    const server = { ...script.server, ignoresRepeats: true };
    const name = `a server grants a repeated attempt without any check (${scenario.title})`;
    return {
      group: 'search',
      name,
      find: bySearch({ ...scenario, script: { ...script, server } }),
    };
  }),
  ...searchMutants.flatMap((mutant) =>
    mutant.scenarios.map((title) => {
      const name = `${mutant.name} (${title})`;
      return { group: 'search', name, mutant, find: bySearch(scenarioCalled(title)) };
    }),
  ),
];
const selectors = process.argv.slice(2);
const selected = all.filter(
  ({ group, name, mutant }) =>
    selectors.length === 0 ||
    selectors.some((part) => part === group || name.includes(part) || mutant?.file.includes(part)),
);

const width = Math.max(...selected.map(({ name }) => name.length));
let caught = 0;
for (const { name, mutant, find } of selected) {
  const unknownName = mutant && unknownNameIn(mutant);
  if (unknownName) {
    console.log(`${name.padEnd(width)}  STALE: ${unknownName}`);
    continue;
  }
  const { runs: needed, error } = await find(await compileCore(mutant));
  if (isCaughtBy(error)) caught += 1;
  console.log(`${name.padEnd(width)}  ${`${needed}`.padStart(6)}  ${outcomeOf(error)}`);
}
console.log(`${caught} of ${selected.length} mutants caught`);
if (caught < selected.length) process.exitCode = 1;

/** Some invariants forbid any unexpected error. A mutant that merely crashes would break these, whatever its fault. */
function isCaughtBy(error: unknown): error is Violation {
  return error instanceof Violation && !/\b(TypeError|ReferenceError)\b/.test(error.message);
}

function outcomeOf(error: unknown): string {
  if (isCaughtBy(error)) return error.invariant;
  return error ? `NOT BY AN INVARIANT: ${`${error}`.split('\n')[0]}` : 'SURVIVED';
}

function atRandom(scripts: fc.Arbitrary<AnyScript>): Hunt['find'] {
  return async (makeCore) => {
    const error = await replay(makeCore);
    if (error) return { runs: 'replay', error };
    return simulate(makeCore, {
      scripts,
      runs: Number(runs),
      seed: Number(seed),
      stopsAtFirst: true,
    });
  };
}

/** Allows two faults, and replays nothing: the search must find the mutant by itself. */
function bySearch(scenario: Scenario): Hunt['find'] {
  return async (makeCore) => {
    const { runs, failure } = await search(makeCore, scenario, 2);
    return { runs, error: failure?.error };
  };
}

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
