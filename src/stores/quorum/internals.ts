import { internalsOf } from '../../base/internals.js';
import type { LockStore, MostTogether, StoreInternals } from '../../store.js';
import { combined } from '../shared/hints.js';
import type { ServerAccess } from '../shared/server-access.js';

/** Combines the internals of a quorum's members. */
export function internalsOfQuorum(members: readonly LockStore[]): StoreInternals {
  // Each attempt goes to all members, so the member that can take the fewest decides.
  const smallest = (kind: Exclude<keyof MostTogether, 'startsTogether' | 'batchSize'>) =>
    Math.min(
      ...members
        .map((member) => internalsOf(member).mostTogether)
        .map((most) => most?.[kind] ?? most?.oneLock ?? Infinity),
    );
  return {
    hints: combined(members.map((member) => internalsOf(member).hints)),
    mostTogether: {
      get oneLock() {
        return smallest('oneLock');
      },
      get oneBusyLock() {
        return smallest('oneBusyLock');
      },
      get severalLocks() {
        return smallest('severalLocks');
      },
    },
    delayClose() {
      const ends = members.map((member) => internalsOf(member).delayClose?.());
      return () => {
        for (const end of ends) end?.();
      };
    },
    server: (): ServerAccess => ({ kind: 'quorum', members }),
  };
}
