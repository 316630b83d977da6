/**
 * `npm run stress -- weather [redis postgres ...] [--seed 1] [--lives 6] [--spells 8]`: runs that many lives on each
 * store, with the seeds from the given one on. `life.ts` says what they check. Exits with 1 after a violation.
 */
import { parseArgs } from 'node:util';
import { live } from './life.js';
import { planOf } from './plan.js';
import { type ServerKind, type StoreName, serverKinds } from './servers.js';

/** Lives mostly wait, but each has a server of its own. */
const atOnce = 14;

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    seed: { type: 'string', default: '1' },
    lives: { type: 'string', default: '6' },
    spells: { type: 'string', default: '8' },
  },
});
const [seed = 0, lives = 0, spells = 0] = [values.seed, values.lives, values.spells].map(Number);
const all = Object.keys(serverKinds);
const named = (positionals.length > 0 ? positionals : all) as StoreName[];
if (
  !named.every((name) => all.includes(name)) ||
  ![seed, lives, spells].every((number) => number >= 1)
) {
  console.error(
    `usage: npm run stress -- weather [${all.join(' ')}] [--seed 1] [--lives 6] [--spells 8]`,
  );
  process.exit(64);
}

const stores = named.filter((name) => {
  const { skip }: ServerKind = serverKinds[name];
  if (skip) console.log(`${name} is SKIPPED: ${skip}`);
  return !skip;
});
const plans = Array.from({ length: lives }, (_, index) =>
  stores.map((store) => planOf(store, seed + index, spells)),
).flat();
const unlived = plans.values();
let failed = 0;

async function liveInTurn(): Promise<void> {
  for (const plan of unlived) {
    const violations = await live(plan);
    if (violations.length > 0) failed++;
    const lines = violations.map(({ invariant, seen }) => `\n  ${invariant}: ${seen}`);
    const options = `ttl ${plan.ttl}, timeout ${plan.timeout}`;
    console.log(
      `${plan.store} --seed ${plan.seed} (${options}): ${lines.join('') || 'no violation'}`,
    );
  }
}

await Promise.all(Array.from({ length: atOnce }, liveInTurn));
console.log(`${plans.length} lives of ${spells} spells, ${failed} with violations`);
if (failed > 0) process.exitCode = 1;
