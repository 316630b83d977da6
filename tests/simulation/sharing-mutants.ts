/** Mutants of shared locks. The simulation must notice each. */
import type { Mutant } from './core.js';

export const sharingMutants: readonly Mutant[] = [
  {
    name: 'a waiter sleeps although the lock has room beside the leases of its process',
    file: 'waiting/local-queue.ts',
    text: 'leases.length >= limit ||',
    replacement: 'leases.length > 0 ||',
  },
  {
    name: 'a waiter asks although its process holds the lock exclusively',
    file: 'waiting/local-queue.ts',
    text: 'leases.length >= limit || leases.some(({ isExclusive }) => isExclusive)',
    replacement: 'leases.length >= limit',
  },
  {
    name: 'a waiter asks although the leases of its process fill the lock',
    file: 'waiting/local-queue.ts',
    text: '      return this.#wakeUps.sleep(Infinity);\n',
    replacement: '',
  },
  {
    name: 'the end of one lease removes all leases of the process from its records',
    file: 'session/local-locks.ts',
    text: 'this.leases.splice(index, 1);',
    replacement: 'this.leases.splice(0);',
  },
  {
    name: 'a new lease removes the earlier ones from the records of the process',
    file: 'lease/state.ts',
    text: 'this.#local.leases.push(this);',
    replacement: 'this.#local.leases.splice(0, Infinity, this);',
  },
  {
    name: 'a shared lease is passed on within its process',
    file: 'lease/state.ts',
    text: 'return this.isExclusive ? this.#local.queue?.chooseHeir() : undefined;',
    replacement: 'return this.#local.queue?.chooseHeir();',
  },
  {
    name: 'a shared request asks for an exclusive lock',
    file: 'claim/token-requests.ts',
    text: 'limit === 1 || !store.acquireShared',
    replacement: 'limit > 0 || !store.acquireShared',
  },
  {
    name: 'an exclusive request uses acquireShared',
    file: 'claim/token-requests.ts',
    text: 'limit === 1 || !store.acquireShared',
    replacement: '!store.acquireShared',
  },
  {
    name: 'a shared request allows one holder too many',
    file: 'claim/token-requests.ts',
    text: 'store.acquireShared(name, token, ttl, limit, patience)',
    replacement: 'store.acquireShared(name, token, ttl, limit + 1, patience)',
  },
  {
    name: 'a shared lease that is released with `after` keeps its own process waiting',
    file: 'waiting/local-queue.ts',
    text: '      this.#gaveUpAt += after;\n    }',
    replacement: '    }\n    this.#gaveUpAt += after;',
  },
  {
    name: 'the end of a shared lease counts as "held"',
    file: 'waiting/local-queue.ts',
    text: '    if (lease.isExclusive) {\n',
    replacement: '    if (lease) {\n',
  },
  {
    name: 'any lease of the process counts as "held", whatever the limit',
    file: 'waiting/local-queue.ts',
    text: 'this.#isFull(limit) ?',
    replacement: 'this.#local.leases.length > 0 ?',
  },
  {
    name: 'a waiter sleeps on for the one before it, although it has another limit',
    file: 'waiting/local-queue.ts',
    text: 'if (next?.options.limit !== waiter.options.limit)',
    replacement: 'if (!next)',
  },
  {
    name: 'a process keeps its place in the queue while it is in its own way',
    file: 'waiting/local-queue.ts',
    text: '      this.#leavePlace();\n      return',
    replacement: '      return',
  },
  {
    name: 'a ticket has no limit',
    file: 'lease/lease.ts',
    text: '...(limit !== 1 && { limit }),',
    replacement: '',
  },
  {
    name: 'a ticket without a finite limit is adopted as an exclusive lease',
    file: 'lease/ticket.ts',
    text: 'limit ?? Infinity',
    replacement: 'limit ?? 1',
  },
  {
    name: 'a burst keeps a grant whose caller has left',
    file: 'waiting/bursts.ts',
    text: 'callers[index]?.take(claim);',
    replacement: 'if (!callers[index]?.take(claim)) claim.take(() => {});',
  },
  {
    name: 'a burst serves its last caller first',
    file: 'waiting/bursts.ts',
    text: 'callers.push(next);',
    replacement: 'callers.unshift(next);',
  },
  {
    name: 'a process keeps asking with bursts, and takes no place in the queue after a refusal',
    file: 'waiting/bursts.ts',
    text: 'this.#isUnbroken &&',
    replacement: '',
  },
  {
    name: 'a burst includes writers',
    file: 'waiting/bursts.ts',
    text: 'next?.options.limit === limit;',
    replacement: 'next;',
  },
  {
    name: 'a burst keeps the grants behind a refusal',
    file: 'waiting/group.ts',
    text: 'of this.#members) abandon(claim);',
    replacement: "of this.#members) if (claim.state === 'granted') claim.take(() => {});",
  },
  {
    name: 'a burst ignores a refusal, and serves the callers behind it',
    file: 'waiting/group.ts',
    text: "return attempt.dlockIsSkipped ? 'skipped' : 'refused';",
    replacement: 'continue;',
  },
];
