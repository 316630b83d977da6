/**
 * Decides when a local queue asks the store again after a refusal: when the store notifies this process, or after a
 * sleep. If the store cannot notify it, the sleep is as long as `approach.ts` says for a process with a place in the
 * store's queue, and otherwise as `polling-backoff.ts` says. Beside a library whose releases notify nobody, the sleep is
 * short, too (`foreign-polls.ts`).
 */

import { clock } from '../../base/time/clock.js';
import { growingPauses, spread } from '../../base/time/pauses.js';
import { Sleep } from '../../base/time/sleep.js';
import type { Refusal } from '../../claim/answers.js';
import type { Lock } from '../../session/session.js';
import type { News } from '../../store.js';
import { Approach } from './approach.js';
import { hasForeignHolder, planForeignPoll } from './foreign-polls.js';
import { PollingBackoff } from './polling-backoff.js';

/** The longest sleep, in milliseconds, if the store notifies this process: a notification may get lost. */
const longestSleep = 3_000;
/** After this share of the time for which the store keeps a place, this process asks again. */
const shareOfPlace = 0.6;
/** Within how many milliseconds a process asks again if the store notifies it. */
const watchingPatience = longestSleep / shareOfPlace;
/** Within how many milliseconds a process asks again if it has no watch. */
const pollingPatience = 2_000;
/** The pauses after a watch has failed to open. If the client may not subscribe, it fails every time. */
const newPauses = () => growingPauses(1_000, 60_000);

/** Times the attempts of one local queue. All times are by the monotonic clock. */
export class WakeUps {
  readonly #lock: Lock;
  readonly #onNews: (news?: News) => void;
  readonly #backoff = new PollingBackoff();
  readonly #approach = new Approach();
  /** The present sleep. Undefined during an attempt. */
  #sleep: Sleep | undefined;
  /**
   * When to ask again because of a notification. A notification that arrives during an attempt counts for the sleep
   * that follows, since it may be newer than the answer.
   */
  #wakeAt = Infinity;
  /** When the store has told this process to ask again, unless it is notified before. */
  #alarmAt = Infinity;
  /** When the store must be asked at the latest, since the wait of a caller ends. */
  #askBy = Infinity;
  /** Whether this process has a place in the store's queue. */
  #isQueued = false;
  /** The subscription by which the store notifies this process. */
  #watch: Promise<AsyncDisposable | undefined> | undefined;
  /** If the store has a `watch`, the first refusal opens it. This process polls until it is open. */
  #mode: 'beforeRefusal' | 'polling' | 'watching' = 'beforeRefusal';
  #watchPauses = newPauses();
  /** When to try again to open a watch. */
  #watchAt = -Infinity;

  /** @param isOurs tells whether the token in a notification may be that of this process. */
  constructor(lock: Lock, isOurs: (token: string) => boolean) {
    this.#lock = lock;
    this.#onNews = (news) => {
      const { token, after } = news ?? {};
      if (token !== undefined && !isOurs(token)) return;
      if (after !== undefined) this.#setAlarm(after);
      else this.wake(this.#isQueued ? 0 : this.#backoff.wakePause());
    };
  }

  /** The patience to send with the next attempt. Without one, a refused attempt gets no place in the store's queue. */
  get patience(): number | undefined {
    if (this.#mode === 'watching') return watchingPatience;
    return this.#mode === 'polling' || !this.#lock.session.store.watch
      ? pollingPatience
      : undefined;
  }

  /** The `patience` of the next caller, if the lock can be passed on to it: only a store with a queue can do that. */
  get patienceOfNext(): number | undefined {
    return this.#isQueued ? this.patience : undefined;
  }

  /** Whether other processes seem to want the lock, too. */
  get isContended(): boolean {
    return this.#backoff.isContended;
  }

  /**
   * How many milliseconds to stay away from the lock, so that other processes get it.
   *
   * @param left in how many milliseconds the lock becomes free. Negative if it is free already.
   */
  giveWay(left: number): number {
    if (this.#isQueued || !this.isContended) return 0;
    const untilAsked = this.#askBy - clock.monotonic();
    return Math.min(left + this.#backoff.awayPause(this.#mode === 'watching'), untilAsked);
  }

  /**
   * An attempt begins. Its answer will be newer than all notifications so far, so they are forgotten, except for an
   * alarm that is still to come.
   */
  asking(): void {
    if (this.#alarmAt <= clock.monotonic()) this.#alarmAt = Infinity;
    this.#wakeAt = this.#alarmAt;
    this.#askBy = Infinity;
  }

  granted(): void {
    this.#alarmAt = Infinity;
    this.#backoff.granted();
    this.#approach.granted();
  }

  /**
   * Sleeps after a refusal, until a notification, `retryAfter` or `askBy`, and not for so long that the place is
   * lost.
   */
  async sleepRefused(refusal: Refusal, isQueued: boolean, askBy: number): Promise<void> {
    const { retryAfter = Infinity } = refusal;
    this.#backoff.refused(refusal);
    this.#isQueued = isQueued;
    this.#openWatch();
    const present = clock.monotonic();
    const last = askBy > present ? askBy - present : Infinity;
    const longest = this.#longestSleep(refusal);
    await this.sleep(Math.max(0, Math.min(longest, retryAfter, last, this.#wakeAt - present)));
  }

  /** Sleeps for `ms` milliseconds, or until woken. */
  async sleep(ms: number): Promise<void> {
    this.#wakeAt = Infinity;
    this.#sleep = new Sleep(ms);
    await this.#sleep.over;
    this.#sleep = undefined;
  }

  /** The store must be asked within `ms` milliseconds. */
  askWithin(ms: number): void {
    this.#askBy = Math.min(this.#askBy, clock.monotonic() + ms);
    this.#sleep?.endWithin(ms);
  }

  /** Ends the sleep in `ms` milliseconds. If `ms` is above 0 and a wake-up is already planned, it does nothing. */
  wake(ms = 0): void {
    if (ms <= 0 || this.#wakeAt === Infinity) this.#wakeWithin(ms);
  }

  close(): void {
    this.#watch?.then((opened) => opened?.[Symbol.asyncDispose]()).catch(() => {});
    this.#watch = undefined;
    this.#mode = 'beforeRefusal';
  }

  /**
   * Plans an attempt in `ms` milliseconds, as the store has asked after a release. The alarm from an earlier release
   * may ring before that, while the lock is still reserved for another process. The store refuses that attempt, so
   * `#alarmAt` keeps the new time for the sleep that follows.
   */
  #setAlarm(ms: number): void {
    this.#alarmAt = clock.monotonic() + ms;
    this.#wakeWithin(ms);
  }

  #wakeWithin(ms: number): void {
    this.#wakeAt = Math.min(this.#wakeAt, clock.monotonic() + ms);
    if (ms <= 0) this.#sleep?.end();
    else this.#sleep?.endWithin(ms);
  }

  #longestSleep(refusal: Refusal): number {
    const { placeFor = 0, ahead } = refusal;
    if (this.#isQueued && ahead !== undefined) {
      return Math.min(placeFor * shareOfPlace, this.#approach.pause(ahead));
    }
    if (this.#mode !== 'watching') return this.#backoff.pollPause();
    const longest = spread(this.#isQueued ? placeFor * shareOfPlace : longestSleep);
    // Behind another library's holder, only the first two places poll, so that later ones do not overtake them. Later
    // places have a longer `placeFor`.
    if (placeFor > watchingPatience) return longest;
    if (!hasForeignHolder(refusal)) return longest;
    return planForeignPoll(this.#lock.session.pollBudget, this.#backoff, longest);
  }

  /** If a watch cannot be opened, this process polls, and tries again after a later refusal. */
  #openWatch(): void {
    if (this.#watch || clock.monotonic() < this.#watchAt) return;
    const { session, name } = this.#lock;
    const open = async () => session.store.watch?.(name, this.#onNews);
    const watch = open();
    this.#watch = watch;
    this.#mode = 'polling';
    watch.then(
      (opened) => {
        if (!opened || this.#watch !== watch) return;
        this.#mode = 'watching';
        this.#watchPauses = newPauses();
        // The lock may have become free before the watch was open: ask once more.
        this.wake();
      },
      () => {
        if (this.#watch !== watch) return;
        this.#watch = undefined;
        this.#watchAt = clock.monotonic() + this.#watchPauses.next().value;
      },
    );
  }
}
