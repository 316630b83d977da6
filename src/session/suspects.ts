/**
 * Keeps a call from being told "held" because of its own process. A claim that no caller uses any more is a *suspect*
 * until the store has answered its release (`claim/clean-up.ts`), if one of these has happened:
 *
 * - One of its requests has failed, timed out or been aborted, such as the release of its lease.
 * - Its grant has come after its ttl, or slowly and for a caller that had left (`waiting/local-queue.ts`).
 *
 * Other abandoned claims are common on a healthy store, and as suspects would slow down the tries beside them.
 *
 * After an outage, the next release in the background is seconds away. So a refused call releases the suspects at once:
 *
 * - A try awaits the releases, and asks once more, all within its time limit (`claim/attempt.ts`).
 * - A wait goes on meanwhile, and does not count the refusal as proof that the lock is held (`waiting/evidence.ts`).
 *   `nullIfHeld` in `api/acquire.ts` decides whether a wait that runs out then ends with an error.
 */
import type { TimerKind } from '../base/time/clock.js';

export interface Suspect {
  readonly name: string;
  /** Whether the claim had the lock when it ended. */
  readonly wasGranted: boolean;
  /** False if the store has refused the claim after all, or if its answer is not yet overdue. */
  readonly mayCauseRefusal: boolean;
  /** Resolves to whether the release has freed the lock. */
  release(timer: TimerKind): Promise<boolean>;
}

/**
 * How many suspects a call releases at most. A busy lock has thousands after an outage, but the first that reached the
 * store has taken the lock.
 */
const mostSuspects = 20;

/** By name, oldest first. No set is empty. */
type Registry = Map<string, Set<Suspect>>;

export class Suspects {
  readonly #granted: Registry = new Map();
  readonly #ungranted: Registry = new Map();
  /** The releases that `release` has in flight. The callers of a lock share them. */
  readonly #releases = new Map<Suspect, Promise<boolean>>();

  add(suspect: Suspect): void {
    const { name, wasGranted } = suspect;
    const registry = wasGranted ? this.#granted : this.#ungranted;
    registry.set(name, (registry.get(name) ?? new Set<Suspect>()).add(suspect));
  }

  delete(suspect: Suspect): void {
    for (const registry of [this.#granted, this.#ungranted]) {
      const suspects = registry.get(suspect.name);
      if (suspects?.delete(suspect) && suspects.size === 0) registry.delete(suspect.name);
    }
  }

  /** Whether the lock has any suspect, even one that was just aborted, or that the store has refused after all. */
  has(name: string): boolean {
    return this.#granted.has(name) || this.#ungranted.has(name);
  }

  /** Whether the lock has a suspect that the store has certainly granted it to. */
  hasGranted(name: string): boolean {
    return this.#granted.has(name);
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

  /** The suspects that are most likely to hold the lock. Those that were granted come first. */
  #likeliest(name: string): Suspect[] {
    const found: Suspect[] = [];
    if (!this.has(name)) return found;
    for (const registry of [this.#granted, this.#ungranted]) {
      for (const suspect of registry.get(name) ?? []) {
        if (suspect.mayCauseRefusal && found.push(suspect) === mostSuspects) return found;
      }
    }
    return found;
  }
}
