/**
 * `npm run stress simulation`: makes many runs. It does without node:test, whose hooks follow every promise and take half of the
 * time. Arguments: the simulations to run, `core`, `several`, `quorum`, `outages`, `memcached`, `schedule` or `groups`
 * (default: all), and seeds (default: a random one). Exits with 1 if an invariant was broken.
 */
import { compileCore } from './core.js';
import { scripts } from './scenarios.js';
import { simulate } from './simulate.js';

const chosen = process.argv.slice(2);
const seeds = chosen.filter((each) => Number.isInteger(Number(each))).map(Number);
if (seeds.length === 0) seeds.push(Math.floor(Math.random() * 2 ** 31));
// A fleet takes about ten times as long as another run, and one with a group longer still. `outages` only varies the
// other scripts.
const fewerRuns: Partial<Record<string, number>> = {
  outages: 10_000,
  schedule: 10_000,
  groups: 2_000,
};
const all = Object.keys(scripts) as (keyof typeof scripts)[];
const kinds = all.filter((kind) => chosen.includes(kind));

const makeCore = await compileCore();
for (const seed of seeds) {
  for (const kind of kinds.length > 0 ? kinds : all) {
    const runs = Number(process.env.DLOCK_SIMULATION_RUNS ?? fewerRuns[kind] ?? 100_000);
    const { failure, figures } = await simulate(makeCore, { scripts: scripts[kind], runs, seed });
    console.log(`${kind}, seed ${seed}: ${figures[0]}, ${failure ?? 'no invariant broken'}`);
    if (failure) process.exitCode = 1;
  }
}
