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
import type { TimerKind } from '../base/time/clock.js';

/** A `Leftover` that has failed, and whose release the store has not answered. */
export interface Unreleased {
  readonly request: { readonly name: string; readonly phase: string };
  readonly mayCauseRefusal: boolean;
  release(timer: TimerKind): Promise<boolean>;
}

/**
 * How many suspects a call releases at most. A busy lock has thousands after an outage, but the first that reached the
 * store has taken the lock.
 */
const mostSuspects = 20;

/** By name, oldest first. No set is empty. */
type Registry = Map<string, Set<Unreleased>>;

export class Suspects {
  readonly #endedLeases: Registry = new Map();
  readonly #failedAttempts: Registry = new Map();
  /** The releases that `release` has in flight. The callers of a lock share them. */
  readonly #releases = new Map<Unreleased, Promise<boolean>>();

  add(suspect: Unreleased): void {
    const { name } = suspect.request;
    const registry = this.#registryOf(suspect);
    registry.set(name, (registry.get(name) ?? new Set<Unreleased>()).add(suspect));
  }

  delete(suspect: Unreleased): void {
    const { name } = suspect.request;
    const registry = this.#registryOf(suspect);
    const suspects = registry.get(name);
    if (suspects?.delete(suspect) && suspects.size === 0) registry.delete(name);
  }

  /** Whether the lock has any suspect, even one that was just aborted, or that the store has refused after all. */
  has(name: string): boolean {
    return this.#endedLeases.has(name) || this.#failedAttempts.has(name);
  }

  /** Whether a lease of this process may still hold the lock, because its release has failed. */
  hasEndedLease(name: string): boolean {
    return this.#endedLeases.has(name);
  }

  /**
   * Call it before an attempt. The returned function tells whether a suspect may have caused the refusal of that attempt.
   * A suspect counts even if a background release has freed the lock while the refusal was on its way.
   */
  doubtFromNow(name: string): () => boolean {
    const earlier = this.#likeliest(name);
    return () =>
      earlier.some(({ mayCauseRefusal }) => mayCauseRefusal) || this.#likeliest(name).length > 0;
  }

  /**
   * Releases the suspects of a lock: the first always, and the others only while the store has few such releases in
   * flight. After an outage, those of many locks would otherwise hold up renewals. The releases run in the caller's async
   * context, and keep no process alive.
   *
   * @returns for each release, whether it has freed the lock. The caller must handle their rejections.
   */
  release(name: string): Promise<boolean>[] {
    const inFlight = this.#releases;
    return this.#likeliest(name).flatMap((suspect, index) => {
      if (!inFlight.has(suspect) && (index === 0 || inFlight.size < mostSuspects)) {
        const release = suspect.release('idle').finally(() => inFlight.delete(suspect));
        inFlight.set(suspect, release);
      }
      return inFlight.get(suspect) ?? [];
    });
  }

  #registryOf({ request }: Unreleased): Registry {
    return request.phase === 'granted' ? this.#endedLeases : this.#failedAttempts;
  }

  /** The suspects that are most likely to hold the lock. Ended leases come first. */
  #likeliest(name: string): Unreleased[] {
    const found: Unreleased[] = [];
    if (!this.has(name)) return found;
    for (const registry of [this.#endedLeases, this.#failedAttempts]) {
      for (const suspect of registry.get(name) ?? []) {
        if (suspect.mayCauseRefusal && found.push(suspect) === mostSuspects) return found;
      }
    }
    return found;
  }
}
