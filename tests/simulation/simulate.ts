/** Generates scripts with fast-check, plays them, and shrinks the first one that fails. */
import * as fc from 'fast-check';
import { type AnyScript, type MakeCore, play } from './run.js';

export interface Simulation {
  /** The scripts to choose from. */
  readonly scripts: fc.Arbitrary<AnyScript>;
  readonly runs: number;
  /** The seed and the path that a failure prints. They repeat it. */
  readonly seed?: number;
  readonly path?: string;
  /** Stops at the first failure without looking for a simpler one. Default: false. */
  readonly stopsAtFirst?: boolean;
}

export interface Findings {
  readonly runs: number;
  /** The violation, how to repeat it, and the steps that led to it. */
  readonly failure: string | undefined;
  readonly error: unknown;
  /** How many runs a second were made, and which share of them had each kind of event. */
  readonly figures: string[];
}

export async function simulate(
  makeCore: MakeCore,
  { scripts, runs, seed, path, stopsAtFirst = false }: Simulation,
): Promise<Findings> {
  const counts = new Map<string, number>();
  const start = performance.now();
  let played = 0;
  const property = fc.property(scripts, async (script) => {
    played += 1;
    for (const kind of await play(makeCore, script)) counts.set(kind, (counts.get(kind) ?? 0) + 1);
  });
  const { promise: completed, resolve } = Promise.withResolvers<fc.RunDetails<[AnyScript]>>();
  await fc.assert(property, {
    // The default reporter would throw.
    noDefaultPlugins: true,
    plugins: [() => ({ onAllRunsComplete: resolve })],
    numRuns: runs,
    endOnFailure: stopsAtFirst,
    ...(seed !== undefined && { seed }),
    ...(path !== undefined && { path }),
  });
  const details = await completed;
  const seconds = (performance.now() - start) / 1_000;
  const { numRuns, errorInstance: error, counterexample } = details;
  const shares = [...counts].sort((a, b) => b[1] - a[1]);
  const figures = [
    `${played} runs in ${seconds.toFixed(1)} s, ${(played / seconds).toFixed(0)} a second`,
    ...shares.map(
      ([kind, count]) => `${((100 * count) / played).toFixed(1).padStart(5)} % ${kind}`,
    ),
  ];
  const failure = counterexample
    ? `${error}

DLOCK_SIMULATION_SEED=${details.seed} DLOCK_SIMULATION_PATH=${details.counterexamplePath}

${stopsAtFirst ? '' : await story(makeCore, counterexample[0])}`
    : undefined;
  return { runs: numRuns, failure, error, figures };
}

/** Every event of a run, one a line, then the violation if there was one, and the script itself. */
export async function story(makeCore: MakeCore, script: AnyScript): Promise<string> {
  const lines: string[] = [];
  await play(makeCore, script, (line) => lines.push(line)).catch((error) => lines.push(`${error}`));
  return [...lines, '', JSON.stringify(script)].join('\n');
}
