/** Mutants of processes that poll, since the store cannot wake them. The simulation must notice each. */
import type { Mutant } from './core.js';

export const waitingMutants: readonly Mutant[] = [
  {
    name: 'a process that polls has no place in the queue',
    file: 'waiting/pacing/wake-ups.ts',
    text: 'const pollingPatience = 2_000;',
    replacement: 'const pollingPatience = undefined;',
  },
  {
    name: 'a process that polls ignores how many are before it',
    file: 'claim/answers.ts',
    text: 'placeFor, ahead, holder, dlockIsSkipped };',
    replacement: 'placeFor, holder, dlockIsSkipped };',
  },
  {
    name: 'a process that polls sleeps through its turn',
    file: 'waiting/pacing/approach.ts',
    text: 'const longest = 250;',
    replacement: 'const longest = 2_500;',
  },
  {
    name: 'each new waiter makes the queue ask the store',
    file: 'waiting/local-queue.ts',
    text: 'if (!this.#isServing) {',
    replacement: 'if (true) {',
  },
];
