/** Mutants that need a late or repeated request. The search must find each in all scenarios that it names. */
import type { Mutant } from '../core.js';

export interface SearchMutant extends Mutant {
  /** Titles in `scenarios.ts`. */
  readonly scenarios: readonly string[];
}

export const searchMutants: readonly SearchMutant[] = [
  {
    name: 'a renewal sets the expiry',
    file: 'lease/state.ts',
    text: 'shortens ? undefined : { atLeast: asked }',
    replacement: 'undefined',
    scenarios: [
      'a longer ttl',
      'a hand-over, and a longer ttl',
      'minHold',
      'a shared lease that is extended',
    ],
  },
  {
    name: 'a renewal that maxHold has capped sets the expiry',
    file: 'lease/state.ts',
    text: 'start + ttl < this.#askedUntil',
    replacement: 'asked < ttl || start + ttl < this.#askedUntil',
    scenarios: ['a hand-over near the end of maxHold'],
  },
  {
    name: 'a quorum lets its members set the expiry',
    file: 'stores/quorum/checked-store.ts',
    text: 'extendKeeping(this.#store, request, keep)',
    replacement: 'extendKeeping(this.#store, request, undefined)',
    scenarios: ['quorum: a longer ttl', 'quorum without one member: a hand-over, and a longer ttl'],
  },
  {
    name: 'an extension counts although a shorter one may still arrive',
    file: 'lease/state.ts',
    text: 'this.request.extensions.certainLife(ttl)',
    replacement: 'ttl',
    scenarios: ['a shorter ttl, and a longer one again', 'custom store: a longer ttl'],
  },
  {
    name: 'an adoption ignores the fence of its ticket',
    file: 'api/adopt.ts',
    text: 'fence !== undefined && fence > 0 ? fence : undefined',
    replacement: 'undefined',
    scenarios: ['a ticket that expires on its way'],
  },
  {
    name: 'a member repeats a release after a hand-over',
    file: 'stores/quorum/member.ts',
    text: 'if (vote.isHandedOver) return;',
    replacement: '',
    scenarios: ['quorum: a hand-over after a lost round whose release fails'],
  },
  {
    name: 'a member sweeps a vote whose release may still arrive',
    file: 'stores/quorum/votes.ts',
    text: 'if (start + vote.ttl <= now) this.forget(vote);',
    replacement: 'if (start + vote.ttl <= now) this.#votes.delete(keyOf(vote.name, vote.token));',
    scenarios: ['quorum: a token that is used again after a sweep'],
  },
  {
    name: 'a lost round releases the mark of a period',
    file: 'stores/quorum/member.ts',
    text: 'if (token === doneToken) return;',
    replacement: '',
    scenarios: ['quorum: once after a process whose mark only one member has granted'],
  },
  {
    name: 'a look for the mark sets its expiry',
    file: 'api/once.ts',
    text: 'done.extend(Math.ceil(ttl), { keep })',
    replacement: 'done.extend(Math.ceil(ttl))',
    scenarios: ['once with recordIn, whose lock is not renewed'],
  },
  {
    name: '`once` does not wait for a late attempt that blocks its mark',
    file: 'api/once.ts',
    text: 'clock.monotonic() + longestMarkRefusal',
    replacement: 'clock.monotonic()',
    scenarios: ['once after a failure'],
  },
];
