/** Mutants of MemcacheStore. The simulation must notice each. */
import type { Mutant } from '../core.js';

export const memcachedMutants: readonly Mutant[] = [
  {
    name: 'the lock is reserved for one dead process after another',
    file: 'stores/memcache/queues.ts',
    text: '(first && isSilent)',
    replacement: 'false',
  },
  {
    name: 'a release leaves the queue as it is',
    file: 'stores/memcache/queues.ts',
    text: 'await this.#advance(name, next, seen).catch(() => {});',
    replacement: '',
  },
  {
    name: 'a release keeps the lock reserved for a token that has just left',
    file: 'stores/memcache/queues.ts',
    text: 'hadPlace && !seen.isListed',
    replacement: 'false',
  },
  {
    name: 'a third process puts a token that has left back into the queue',
    file: 'stores/memcache/snapshot.ts',
    text: 'lock && !hasLeft',
    replacement: 'lock',
  },
  {
    name: 'a token that gives up keeps its reservation',
    file: 'stores/memcache/index.ts',
    text: 'isOurs || seen.lock?.value === reservationFor(id)',
    replacement: 'isOurs',
  },
  {
    name: 'a token that hands the lock over keeps its place',
    file: 'stores/memcache/index.ts',
    text: 'if (seen.holderHasPlace)',
    replacement: 'if (false)',
  },
  {
    name: 'a token that drops its place keeps a new reservation',
    file: 'stores/memcache/queues.ts',
    text: 'if (seen.lock?.value === reservationFor(id))',
    replacement: 'if (false)',
  },
  {
    name: 'a lock expires early when the clock of Memcached skips a second',
    file: 'stores/memcache/items.ts',
    text: '1_000) + 2',
    replacement: '1_000) + 1',
  },
  {
    name: 'an heir that gives up overtakes the release that reserves the lock for it',
    file: 'waiting/local-queue.ts',
    text: 'const release = this.#releaseToAwait;',
    replacement: 'const release = undefined;',
  },
];
