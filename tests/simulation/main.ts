/**
 * `npm run stress simulation`: makes many runs. It does without node:test, whose hooks follow every promise and take half of the
 * time. Arguments: the simulations to run, `core`, `several`, `quorum`, `outages`, `memcached` or `schedule` (default: all),
 * and seeds (default: a random one). Exits with 1 if an invariant was broken.
 */
import { compileCore } from './core.js';
import { scripts } from './scenarios.js';
import { simulate } from './simulate.js';

const chosen = process.argv.slice(2);
const seeds = chosen.filter((each) => Number.isInteger(Number(each))).map(Number);
if (seeds.length === 0) seeds.push(Math.floor(Math.random() * 2 ** 31));
const all = ['core', 'several', 'quorum', 'outages', 'memcached', 'schedule'] as const;
const kinds = all.filter((kind) => chosen.includes(kind));

const makeCore = await compileCore();
for (const seed of seeds) {
  for (const kind of kinds.length > 0 ? kinds : all) {
    // A fleet takes about ten times as long as another run. `outages` only varies the other scripts.
    const runs = Number(
      process.env.DLOCK_SIMULATION_RUNS ??
        (kind === 'schedule' || kind === 'outages' ? 10_000 : 100_000),
    );
    const { failure, figures } = await simulate(makeCore, { scripts: scripts[kind], runs, seed });
    console.log(`${kind}, seed ${seed}: ${figures[0]}, ${failure ?? 'no invariant broken'}`);
    if (failure) process.exitCode = 1;
  }
}
