/** Opens the store that the user named. Loads only the modules that this store needs. */
import type { LockStore } from '../index.js';
import type { Connect, OpenStore, Place } from '../open/backend.js';
import { placeInDirectory } from '../open/backends/file.js';
import { UsageError } from '../open/errors.js';
import { placesOf } from '../open/store-url.js';
import type { Settings } from './arguments.js';
import { userDirectory } from './home.js';

export interface NamedStore {
  /** Says where the locks are, without any password. */
  readonly description: string;
  /** @throws UnusableStore; and UsageError, TypeError or RangeError if the store does not accept its options. */
  open(): Promise<LockStore>;
}

/** @throws UsageError, whose message contains no password, or UnusableStore if there is no directory for locks. */
export function storeNamedBy({ store, prefix }: Settings): NamedStore {
  if (store === undefined) {
    const directory = userDirectory();
    // Shown by `-v`, in case the user has forgotten to name a store that several machines share.
    const description = `no store is named; the lock is only for this machine, in ${directory}`;
    return { description, open: () => openAll([placeInDirectory(directory)], prefix) };
  }
  const places = placesOf(store);
  checkDistinct(places);
  const names = places.map(({ name, skipped }) =>
    skipped.length > 0 ? `${name} (ignored parameters: ${skipped.join(', ')})` : name,
  );
  const majority = places.length > 1 ? 'a majority of ' : '';
  const description = `the store is ${majority}${names.join(', ')}`;
  return { description, open: () => openAll(places, prefix) };
}

function checkDistinct(places: readonly Place[]): void {
  const seen = new Set<string>();
  for (const place of places) {
    const identities = place.identities();
    if (identities.some((identity) => seen.has(identity))) {
      throw new UsageError(
        `the list of stores names one of them twice, which would have two votes: ${place.name}`,
      );
    }
    for (const identity of identities) seen.add(identity);
  }
}

/** Opens the store, or a quorum of several. Members of a quorum connect later, so one that is down does no harm. */
async function openAll(places: readonly Place[], prefix: string | undefined): Promise<LockStore> {
  const loaded = await Promise.all(places.map((place) => place.load({ prefix })));
  const [only] = loaded;
  if (only && loaded.length === 1) return typeof only === 'function' ? only() : only;
  const { QuorumStore } = await import('../stores/quorum/index.js');
  return new QuorumStore(
    loaded.map((store, index) =>
      typeof store === 'function' ? lazyStore(store, places[index]?.canShare) : store,
    ),
  );
}

/** A store that connects by its first request, and again by the next request if that failed. */
function lazyStore(connect: Connect, canShare = true): LockStore {
  let opening: Promise<OpenStore> | undefined;
  const opened = () => {
    opening ??= connect().catch((error) => {
      opening = undefined;
      throw error;
    });
    return opening;
  };
  const acquireShared: LockStore['acquireShared'] = async (...request) => {
    const store = await opened();
    if (!store.acquireShared) throw new TypeError('its locks cannot be shared');
    return store.acquireShared(...request);
  };
  return {
    acquire: async (...request) => (await opened()).acquire(...request),
    ...(canShare && { acquireShared }),
    extend: async (...request) => (await opened()).extend(...request),
    release: async (...request) => (await opened()).release(...request),
    async watch(...request) {
      const store = await opened();
      if (!store.watch) throw new TypeError('it cannot watch locks');
      return store.watch(...request);
    },
    // A store that could not be opened has nothing in progress.
    settled: async () => (await opening?.catch(() => undefined))?.settled?.(),
  };
}
