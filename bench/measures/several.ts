/** One call that takes several free locks. */
import type { Session } from '../contestants/contestant.js';
import { takingSeveral } from '../contestants/index.js';
import { redlock } from '../contestants/redlock.js';
import { type Case, compare, timed } from './fleets.js';
import type { Measure } from './measure.js';

const cases = [10, 100].map(
  (length): Case => ({
    title: `${length} names`,
    text: `Each process takes ${length} free locks of its own with one call, and releases them.`,
    task: 'cycleAll',
    parameters: (name, process) =>
      Array.from({ length }, (_, index) => `${name} ${process} ${index}`),
  }),
);

export const measure: Measure = {
  tasks: { cycleAll },
  run: (bench) => compare(bench, 'several', takingSeveral, redlock, cases),
};

function cycleAll({ cycleAll }: Session, names: string[]) {
  if (!cycleAll) throw new TypeError('it cannot take several locks');
  return timed(() => cycleAll(names));
}
