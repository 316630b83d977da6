/** Mutants of the limit on attempts in flight, and of shared refusals. The simulation must notice each. */
import type { Mutant } from './core.js';

export const loadMutants: readonly Mutant[] = [
  {
    name: 'one attempt too many is in flight',
    file: 'session/load/admission.ts',
    text: 'this.#inFlight.length < this.#limit',
    replacement: 'this.#inFlight.length <= this.#limit',
  },
  {
    name: 'the repetition of an attempt ignores the limit on attempts',
    file: 'claim/attempt.ts',
    text: "admission.enter('repetition', caller, acquire)",
    replacement: 'acquire()',
  },
  {
    name: 'an attempt is sent after its caller has given up',
    file: 'session/load/admission.ts',
    text: 'if (!caller.isWaiting()) entry.reject(withdrawn);',
    replacement: 'if (!caller.isWaiting()) entry.send();',
  },
  {
    name: 'a refusal counts for callers that came after its request',
    file: 'session/load/shared-tries.ts',
    text: 'if (!attempt.granted) this.#answer(others,',
    replacement: 'if (!attempt.granted) this.#answer([...(this.#waiting ?? [])],',
  },
  {
    name: 'a refusal counts for callers with another limit',
    file: 'session/load/shared-tries.ts',
    text: 'limit === 1 ? name :',
    replacement: 'limit ? name :',
  },
  {
    name: 'a failed request counts as a refusal for the other callers',
    file: 'session/load/shared-tries.ts',
    text: 'other.reject(error)',
    replacement: 'other.resolve({ granted: false })',
  },
  {
    name: 'a grant counts for the other callers, too',
    file: 'session/load/shared-tries.ts',
    text: 'if (!attempt.granted) this.#answer(',
    replacement: 'this.#answer(',
  },
  {
    name: 'a grant that becomes no lease keeps the other callers out',
    file: 'session/load/shared-tries.ts',
    text: 'return isLease ? request.limit - 1 : 1;',
    replacement: 'return request.limit - 1;',
  },
  {
    name: 'a shared lease keeps the other callers out',
    file: 'session/load/shared-tries.ts',
    text: 'isLease ? request.limit - 1 :',
    replacement: 'isLease ? 0 :',
  },
  {
    name: 'the name of each lock that was tried is remembered forever',
    file: 'session/load/shared-tries.ts',
    text: 'delete this.#locks[this.#key];',
    replacement: 'this.#locks[this.#key] = undefined;',
  },
];
