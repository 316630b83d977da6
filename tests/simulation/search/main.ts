/**
 * `npm run stress search`: tries all schedules with a few faulty requests (`search.ts`), in about a minute. With `--deep`,
 * it allows more faults. Other arguments select scenarios by a part of their title, and `--except PART` leaves some out.
 * Exits with 1 if an invariant was broken, and prints that run step by step. Its last line is a script for `../regressions.ts`.
 */
import { parseArgs } from 'node:util';
import { compileCore } from '../core.js';
import { story } from '../simulate.js';
import { scenarios } from './scenarios.js';
import { search } from './search.js';

const { values, positionals: parts } = parseArgs({
  options: { deep: { type: 'boolean' }, except: { type: 'string' } },
  allowPositionals: true,
});
const chosen = scenarios
  .filter(({ title }) => parts.length === 0 || parts.some((part) => title.includes(part)))
  .filter(({ title }) => values.except === undefined || !title.includes(values.except));
if (chosen.length === 0) throw new RangeError(`No scenario has ${parts.join(' or ')} in its title`);

// The errors of the library capture stacks, which would take much of the time.
Error.stackTraceLimit = 0;
const makeCore = await compileCore();
for (const scenario of chosen) {
  const bound = scenario.bounds[values.deep ? 1 : 0];
  if (bound === 0) continue;
  const start = performance.now();
  const { runs, failure } = await search(makeCore, scenario, bound);
  const seconds = ((performance.now() - start) / 1_000).toFixed(1);
  const outcome = failure
    ? `${failure.error}\n\n${await story(makeCore, failure.script)}\n`
    : 'no invariant broken';
  console.log(`${scenario.title}, up to ${bound} faults: ${runs} runs in ${seconds} s, ${outcome}`);
  if (failure) process.exitCode = 1;
}
