/**
 * Remembers the requests that are being given back after a failure or an abort, until the store answers their
 * release. The store may refuse a lock only because such a request holds it, and after an outage, the next background
 * release is seconds away. So a refused call sends the releases of these suspects at once.
 */
import type { TimerKind } from '../base/time/clock.js';
import type { LockStore } from '../store.js';

interface Lock {
  readonly store: LockStore;
  readonly name: string;
}

/** A `LockRequest` that is being given back. */
interface Unreleased extends Lock {
  readonly wasGranted: boolean;
  readonly isSuspect: boolean;
  releaseAbandoned(timer: TimerKind): Promise<boolean>;
}

/**
 * How many suspects a call releases at most. A busy lock has thousands after an outage, but the first that reached the
 * store has taken the lock.
 */
const mostSuspects = 20;

/** By store and name, oldest first. No set is empty. */
type Registry = WeakMap<LockStore, Map<string, Set<Unreleased>>>;

const endedLeases: Registry = new WeakMap();
const failedAttempts: Registry = new WeakMap();
/** An ended lease is the likeliest holder, so it comes first. */
const registries = [endedLeases, failedAttempts];

const registryOf = ({ wasGranted }: Unreleased) => (wasGranted ? endedLeases : failedAttempts);

export function addUnreleased(request: Unreleased): void {
  const { store, name } = request;
  const byName = registryOf(request).get(store) ?? new Map<string, Set<Unreleased>>();
  byName.set(name, (byName.get(name) ?? new Set<Unreleased>()).add(request));
  registryOf(request).set(store, byName);
}

export function deleteUnreleased(request: Unreleased): void {
  const byName = registryOf(request).get(request.store);
  const requests = byName?.get(request.name);
  if (requests?.delete(request) && requests.size === 0) byName?.delete(request.name);
}

/** Unlike `suspectsOf`, this also counts the requests that were just aborted, or that the store has refused after all. */
export function hasUnreleased({ store, name }: Lock): boolean {
  return registries.some((registry) => registry.get(store)?.has(name));
}

/** The unreleased requests that are most likely to hold the lock. */
function suspectsOf({ store, name }: Lock): Unreleased[] {
  const suspects: Unreleased[] = [];
  for (const registry of registries) {
    for (const request of registry.get(store)?.get(name) ?? []) {
      if (request.isSuspect && suspects.push(request) === mostSuspects) return suspects;
    }
  }
  return suspects;
}

/**
 * Call it before an attempt. The returned function tells whether a suspect may have caused the refusal of that attempt.
 * A suspect counts even if a background release has freed the lock while the refusal was on its way.
 */
export function doubtFromNow(lock: Lock): () => boolean {
  const earlier = suspectsOf(lock);
  return () => earlier.some(({ isSuspect }) => isSuspect) || suspectsOf(lock).length > 0;
}

/** The releases that `releaseSuspects` has in flight on each store. The callers of a lock share them. */
const releasesOf = new WeakMap<LockStore, Map<Unreleased, Promise<boolean>>>();

/**
 * Releases the suspects of a lock: the first always, and the others only while the store has few such releases in
 * flight. After an outage, those of many locks would otherwise hold up renewals. The releases run in the caller's async
 * context, and keep no process alive.
 *
 * @returns for each release, whether it has freed the lock. The caller must handle their rejections.
 */
export function releaseSuspects(lock: Lock): Promise<boolean>[] {
  return suspectsOf(lock).flatMap((suspect, index) => {
    const inFlight = releasesOf.get(lock.store) ?? new Map<Unreleased, Promise<boolean>>();
    if (!inFlight.has(suspect) && (index === 0 || inFlight.size < mostSuspects)) {
      const release = suspect.releaseAbandoned('idle').finally(() => inFlight.delete(suspect));
      releasesOf.set(lock.store, inFlight.set(suspect, release));
    }
    return inFlight.get(suspect) ?? [];
  });
}
