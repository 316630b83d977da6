/** Mutants of the option `waitForStore`. The simulation must notice each. */
import type { Mutant } from './core.js';

export const outageMutants: readonly Mutant[] = [
  {
    name: 'once starts its body again after an error of the store',
    file: 'api/outages.ts',
    text: '!mayRepeat()',
    replacement: 'false',
  },
  {
    name: 'once starts its body again if it began after an outage',
    file: 'api/outages.ts',
    text: '!mayRepeat()',
    replacement: '(!outage && !mayRepeat())',
  },
  {
    name: 'a call that waits for the store gives up at the first error',
    file: 'api/outages.ts',
    text: 'while (wait > 0)',
    replacement: 'while (false)',
  },
  {
    name: 'each try after an error gets the whole wait',
    file: 'api/outages.ts',
    text: 'makeTry({ ...options, wait })',
    replacement: 'makeTry(options)',
  },
  {
    name: 'the pause after an error outlasts the wait',
    file: 'api/outages.ts',
    text: 'left > shortestPause ? left / 2 : left',
    replacement: 'Infinity',
  },
  {
    name: 'an abort does not end the pause after an error',
    file: 'api/outages.ts',
    text: 'signal, wakeUp)',
    replacement: 'undefined, wakeUp)',
  },
  {
    name: 'an outage that outlasts the wait is reported as "held"',
    file: 'api/outages.ts',
    text: 'throw outage.error;',
    replacement: 'return null;',
  },
];
