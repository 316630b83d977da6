/** Reads and breaks the locks of the compare-and-swap stores: files, MongoDB and DynamoDB. */
import { holderOf, type Inspector, isListed, type LockStatus } from '../inspect.js';
import type { LockSnapshot } from './cas-locks.js';

export type StoredLock = Pick<LockSnapshot, 'lock' | 'now'>;

/** A lock in a list. `id` is its name, or `sha256=` and the hash of its name. */
export type ListedLock = StoredLock & { readonly id: string };

interface CasStore {
  /** Resolves to undefined if the store has nothing for the lock. */
  read(name: string): Promise<StoredLock | undefined>;
  /** Reads a lock in order to change it. May resolve to undefined if the store has nothing for the lock. */
  find(name: string): Promise<LockSnapshot | undefined>;
  /** Reads, in pages, the locks whose names begin with `start`. The pages may include other locks, too. */
  list(start: string): AsyncIterable<readonly ListedLock[]>;
}

export function inspectCas(store: CasStore): Inspector {
  return {
    async read(name) {
      const stored = await store.read(name);
      return stored ? statusOf(name, stored) : { name, holders: [], waiting: 0 };
    },
    async *list(start) {
      for await (const page of store.list(start)) {
        yield page
          .map((each) => ({
            ...statusOf(each.id, each),
            isNameInexact: each.id.startsWith('sha256='),
          }))
          .filter(({ name, isNameInexact }) => isNameInexact || isListed(name, start));
      }
    },
    async replace(name, { token: old }, token) {
      for (;;) {
        const found = await store.find(name);
        const holder = found?.lock.holders.get(old);
        if (!found || holder?.fence === undefined || holder.end <= found.now) return false;
        const { owner: _, ...lease } = holder;
        found.lock.holders.delete(old);
        found.lock.holders.set(token, lease);
        if (await found.swap(found.fence)) return true;
      }
    },
  };
}

function statusOf(name: string, { lock, now }: StoredLock): LockStatus {
  const live = [...lock.holders].filter(([, { end }]) => end > now);
  const holders = live
    .filter(([, { fence }]) => fence !== undefined)
    .map(([token, { fence, isAlone, end, owner }]) =>
      holderOf({ token, isShared: !isAlone, expiresIn: end - now, record: owner, fence, now }),
    );
  const places = [...lock.queue.values()].filter(({ end }) => end > now);
  return { name, holders, waiting: live.length - holders.length + places.length };
}
