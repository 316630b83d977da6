/**
 * Wakes the callers that wait for locks. The store has a watch stream for each of these locks. It only reports that the
 * lock's key was deleted, and changes of this store's own places in the queue. So a release only wakes the next
 * process, and those right behind it.
 */
import { outsideCallers } from '../../base/context.js';
import { within } from '../../base/time/time-limit.js';
import { backupWaiterDelays } from '../shared/queue-policy.js';
import { type Wake, Watchers } from '../shared/watchers.js';
import type { Gateway } from './gateway.js';
import { idAt, type LockKeys } from './keys.js';
import type { Reservations } from './reservations.js';
import { type Change, WatchStream } from './stream.js';

/**
 * When a lock has come free without a reservation, each waiting process asks this many milliseconds after the one
 * before it. Shorter than the `stagger` of `queue-policy.ts`, since here the lock is certainly free.
 */
const freeLockStagger = 100;
/** No process waits longer than this, however far back it is: a deployment may have ended all processes before it. */
const longestStagger = 3_000;

interface Place {
  readonly token: string;
  /** How many places are before this place in the queue, as far as the store knows. */
  ahead: number;
}

interface LockWatch {
  readonly stream: WatchStream;
  /** The places of this store in the queue, by the ids of their tokens. */
  readonly places: Map<string, Place>;
  /** The revisions at which the lock was reserved for tokens of this store, by their ids. */
  readonly reserved: Map<string, number>;
}

export class LockWatches {
  readonly #gateway: Gateway;
  readonly #reservations: Reservations;
  readonly #timeout: number;
  /** The callers to wake, by the key of the lock. */
  readonly #watchers = new Watchers();
  readonly #watches = new Map<string, LockWatch>();

  constructor(gateway: Gateway, reservations: Reservations, timeout: number) {
    this.#gateway = gateway;
    this.#reservations = reservations;
    this.#timeout = timeout;
  }

  /** Resolves once etcd has confirmed the watch. */
  watch(keys: LockKeys, wake: Wake): Promise<AsyncDisposable> {
    const { stream } = this.#watches.get(keys.lock) ?? this.#open(keys);
    const opened = () => within(this.#timeout, 'not watching', stream.opened, 'idle');
    return this.#watchers.watch(keys.lock, wake, opened, () => {
      stream.close();
      this.#watches.delete(keys.lock);
    });
  }

  /** Whether the store can receive changes of the lock at the moment. */
  isUp({ lock }: LockKeys): boolean {
    return this.#watches.get(lock)?.stream.isUp === true;
  }

  /** Lets changes of the token's place wake its caller. Call this before the place is written to etcd. */
  addPlace({ lock }: LockKeys, id: string, token: string, ahead: number): void {
    this.#watches.get(lock)?.places.set(id, { token, ahead });
  }

  /** Forgets the place of a token, and a reservation for it. */
  removePlace({ lock }: LockKeys, id: string): void {
    this.#watches.get(lock)?.places.delete(id);
    this.#watches.get(lock)?.reserved.delete(id);
  }

  /** Returns the revision at which the lock was reserved for the token, if it was, and forgets it. */
  takeReservation({ lock }: LockKeys, id: string): number | undefined {
    const reserved = this.#watches.get(lock)?.reserved;
    const revision = reserved?.get(id);
    reserved?.delete(id);
    return revision;
  }

  #open(keys: LockKeys): LockWatch {
    const watched = [{ key: keys.lock, filters: ['NOPUT'] }, keys.own];
    const events = {
      change: (change: Change) => this.#handle(keys, watch, change),
      restored: () => this.#watchers.wake(keys.lock),
    };
    const stream = outsideCallers(() => new WatchStream(this.#gateway, watched, events));
    const watch: LockWatch = { stream, places: new Map(), reserved: new Map() };
    this.#watches.set(keys.lock, watch);
    return watch;
  }

  #handle({ lock }: LockKeys, watch: LockWatch, { pair, isRemoval }: Change): void {
    if (pair.key === lock) {
      this.#wakeInOrder(lock, watch);
      return;
    }
    const id = idAt(pair.key);
    const place = watch.places.get(id);
    if (!place) return;
    const { token } = place;
    if (isRemoval) {
      // The release that reserved the lock for the token has removed its place.
      watch.places.delete(id);
      watch.reserved.set(id, pair.modRevision);
      this.#watchers.wake(lock, { token });
    } else if (pair.value !== '') {
      // A release has reserved the lock for a waiter further ahead, which may be dead. So the release has written into
      // this place after how many milliseconds to ask.
      const after = Number(pair.value);
      place.ahead = backupWaiterDelays.indexOf(after);
      // Starts counting the reservation's time, so that it has expired when the caller asks.
      this.#reservations.timeLeft({ key: lock, modRevision: pair.modRevision });
      this.#watchers.wake(lock, { token, after });
    }
  }

  /**
   * The lock has come free without a reservation: at its release the queue was empty, or its lease has expired. The
   * first in the queue asks now, and the others follow one after another, in case those before them are dead.
   */
  #wakeInOrder(lock: string, { places }: LockWatch): void {
    if (places.size === 0) this.#watchers.wake(lock);
    for (const { token, ahead } of places.values()) {
      const after = Math.min(ahead * freeLockStagger, longestStagger);
      this.#watchers.wake(lock, { token, ...(ahead > 0 && { after }) });
    }
  }
}
