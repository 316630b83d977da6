/** Mutants of the option `waitForStore`, and of the calls just after an outage. The simulation must notice each. */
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
  {
    name: 'a refused try ignores the failed requests of its process',
    file: 'claim/attempt.ts',
    text: '|| !isInDoubt()) return answer;',
    replacement: '|| true) return answer;',
  },
  {
    name: 'a refused try asks again without releasing the failed requests',
    file: 'claim/attempt.ts',
    text: 'Promise.all(suspects.release(name))',
    replacement: 'Promise.all([])',
  },
  {
    name: 'a refused try releases the failed requests, but does not ask again',
    file: 'claim/attempt.ts',
    text: 'caller.isWaiting() ? send(caller) : answer',
    replacement: 'answer',
  },
  {
    name: 'a wait through an outage takes a failed request for another holder',
    file: 'api/acquire.ts',
    text: "known === 'inDoubt' || session.suspects.has(name)",
    replacement: 'false',
  },
  {
    name: 'an aborted attempt is a suspect at once',
    file: 'claim/clean-up.ts',
    text: 'return stallsIn <= 0;',
    replacement: 'return true;',
  },
  {
    name: 'an attempt without an answer never becomes a suspect',
    file: 'claim/clean-up.ts',
    text: 'return stallsIn <= 0;',
    replacement: 'return false;',
  },
  {
    name: 'the second attempt of a try becomes a suspect as early as the first',
    file: 'claim/clean-up.ts',
    text: 'now() >= lastSentAt + timeout',
    replacement: 'stallsIn <= 0',
  },
  {
    name: 'a grant after a stall does not make its request a suspect again',
    file: 'claim/clean-up.ts',
    text: 'if (requests.hasFailed && requests.stallsIn <= 0) this.suspect();',
    replacement: '',
  },
];
