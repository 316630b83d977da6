/**
 * Keeps a call from being told "held" because of a failed request of its own process. `leftover.ts` says which requests
 * are suspects. After an outage, their next background release is seconds away, so a refused call releases them at once:
 *
 * - A try awaits the releases, and asks once more, all within its time limit (`try` in `request.ts`).
 * - A wait goes on meanwhile, and does not count the refusal as proof that the lock is held (`waiting/evidence.ts`). If
 *   it runs out while a lease of this process is a suspect, it ends with an error. Failed attempts do not count, or a
 *   lock that is really held would cause errors after each outage.
 * - With `waitForStore`, a call ends with an error instead of "held" if it is in doubt, or if any leftover of its lock
 *   is unreleased (`nullUnlessInDoubt` in `api/acquire.ts`).
 * - The attempt of `once` on its period releases no suspects. If it is in doubt, the call goes on with a try or a wait.
 * - Nor do the joint tries of `acquireAll`: after a refusal, the call takes one lock at a time. It also releases its own
 *   earlier attempts before it reports "held" (`api/all/later-lock.ts`).
 *
 * "After an outage" in docs/guarantees.md lists the cases in which a call is told "held" nevertheless.
 */
import type { TimerKind } from '../../base/time/clock.js';
import type { LockStore } from '../../store.js';
import type { Phase } from '../phase.js';

interface Lock {
  readonly store: LockStore;
  readonly name: string;
}

/** A `Leftover` that has failed, and whose release the store has not answered. */
export interface Unreleased {
  readonly request: Lock & { readonly phase: Phase };
  readonly mayCauseRefusal: boolean;
  release(timer: TimerKind): Promise<boolean>;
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

const registryOf = ({ request }: Unreleased) =>
  request.phase === 'granted' ? endedLeases : failedAttempts;

export function addUnreleased(leftover: Unreleased): void {
  const { store, name } = leftover.request;
  const byName = registryOf(leftover).get(store) ?? new Map<string, Set<Unreleased>>();
  byName.set(name, (byName.get(name) ?? new Set<Unreleased>()).add(leftover));
  registryOf(leftover).set(store, byName);
}

export function deleteUnreleased(leftover: Unreleased): void {
  const { store, name } = leftover.request;
  const byName = registryOf(leftover).get(store);
  const leftovers = byName?.get(name);
  if (leftovers?.delete(leftover) && leftovers.size === 0) byName?.delete(name);
}

/** Unlike `suspectsOf`, this also counts the requests that were just aborted, or that the store has refused after all. */
export function hasUnreleased({ store, name }: Lock): boolean {
  return registries.some((registry) => registry.get(store)?.has(name));
}

/** Whether a lease of this process may still hold the lock, because its release has failed. */
export function hasFailedRelease({ store, name }: Lock): boolean {
  return endedLeases.get(store)?.has(name) ?? false;
}

/** The suspects that are most likely to hold the lock. */
function suspectsOf({ store, name }: Lock): Unreleased[] {
  const suspects: Unreleased[] = [];
  for (const registry of registries) {
    for (const leftover of registry.get(store)?.get(name) ?? []) {
      if (leftover.mayCauseRefusal && suspects.push(leftover) === mostSuspects) return suspects;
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
  return () =>
    earlier.some(({ mayCauseRefusal }) => mayCauseRefusal) || suspectsOf(lock).length > 0;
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
      const release = suspect.release('idle').finally(() => inFlight.delete(suspect));
      releasesOf.set(lock.store, inFlight.set(suspect, release));
    }
    return inFlight.get(suspect) ?? [];
  });
}
