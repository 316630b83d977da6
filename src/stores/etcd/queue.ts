/** The queue of a lock. A place is a key that expires unless the waiting process asks again in time. */
import type { Attempt } from '../../store.js';
import { BusyError } from '../shared/busy.js';
import { keptFor, maxRankFactor } from '../shared/queue-policy.js';
import type { Pair } from './answers.js';
import { idOf, isReservation } from './keys.js';
import type { LockWatches } from './lock-watches.js';
import type { Access, Claim, Locks } from './locks.js';
import { compare, operation, transact } from './transactions.js';

/** How often at most a request starts over because the lock or its place has changed meanwhile. */
const maxRounds = 20;

/** A refusal, or permission to take the lock, provided that its key was last changed at `revision`. */
export type JoinResult = Extract<Attempt, { granted: false }> | { readonly revision: number };

export class Queue {
  readonly #access: Access;
  readonly #locks: Locks;
  readonly #watches: LockWatches;

  constructor(access: Access, locks: Locks, watches: LockWatches) {
    this.#access = access;
    this.#locks = locks;
    this.#watches = watches;
  }

  /** If the token cannot take the lock now, adds it to the end of the queue, or renews its place. */
  async join(claim: Claim, patience: number): Promise<JoinResult> {
    const { gateway, leases } = this.#access;
    const { keys, token } = claim;
    const [place, id] = [keys.place(token), idOf(token)];
    for (let round = 0; round < maxRounds; round++) {
      const reads = [
        operation.read(keys.lock),
        operation.read(place),
        operation.first(keys.queue, maxRankFactor + 1),
      ];
      const { results } = await transact(gateway, { does: reads }, 'repeatable');
      const [[held] = [], [own] = [], places = []] = results;
      const revision = this.#locks.takeableAt(token, held);
      if (held?.value === token) return { revision: 0 };
      if (revision !== undefined) return { revision };
      const rank = places.findIndex(({ key }) => key === place);
      const ahead = rank < 0 ? places.length : rank;
      const placeFor = keptFor(patience, ahead);
      this.#watches.addPlace(keys, id, token, ahead);
      const hasPlace = own?.lease
        ? (await leases.keepAlive(own.lease)) > 0
        : await this.#add(claim, placeFor);
      if (hasPlace) return this.#refusal(held, placeFor, ahead);
      this.#watches.removePlace(keys, id);
    }
    throw new BusyError('the queue changed each time a place in it was asked for');
  }

  /** The refusal for a token that has a place. Only the first in the queue is told when a reservation expires. */
  #refusal(held: Pair | undefined, placeFor: number, ahead: number): JoinResult {
    const { reservations } = this.#access;
    const retryAfter = held && isReservation(held.value) ? reservations.timeLeft(held) : undefined;
    return { granted: false, placeFor, ...(ahead === 0 && { retryAfter }) };
  }

  /** Adds the token's place. Resolves to false if the lock has come free, or the place already exists. */
  #add({ keys, token }: Claim, placeFor: number): Promise<boolean> {
    const { gateway, leases } = this.#access;
    const place = keys.place(token);
    return leases.use(placeFor, async (lease) => {
      const { succeeded } = await transact(gateway, {
        when: [compare.exists(keys.lock), compare.created(place, 0)],
        does: [operation.put(place, '', lease)],
      });
      if (!succeeded) leases.revoke(lease);
      return succeeded;
    });
  }
}
