/** A timer that can be set again, either for a `Moment` of `now()` or for a number of milliseconds. */

import { Context } from '../context.js';
import { clock, epoch, type Moment, now, type TimerKind } from './clock.js';
import { callBack } from './next-tick.js';

/**
 * How often an alarm checks the time, in milliseconds. While the machine is suspended, timers stand still, but leases
 * expire.
 */
const longestDelay = 1_000;

/**
 * The alarms that are set for a moment, by that moment. Node.js ends a tick after each timer. So the first
 * timer of a moment rings all its alarms, and a store can send their renewals in one request.
 */
const dueTogether = new Map<Moment, Set<Alarm>>();

/** Calls back once, in the async context in which it was created. */
export class Alarm extends Context {
  readonly #ring: () => void;
  readonly #kind: TimerKind;
  #timer: unknown;
  /** The alarm's key in `dueTogether`, while it is there. */
  #due: Moment | undefined;
  #epoch = epoch;

  constructor(ring: () => void, kind: TimerKind = 'idle') {
    super('dlock.Alarm');
    this.#ring = ring;
    this.#kind = kind;
  }

  /** Rings when `now()` reaches `due`. If the machine is suspended then, it rings within a second after waking. */
  set(due: Moment): void {
    this.#setFor(due, true);
  }

  #setFor(due: Moment, isNew: boolean): void {
    const left = due - now();
    this.#setTimer(Math.min(left, longestDelay), () => {
      if (due > now()) this.#setFor(due, false);
      else this.#ringTogether(due);
    });
    // Most leases end before their first timer fires, and save the cost of an entry.
    if (isNew && left > longestDelay) return;
    this.#epoch = epoch;
    this.#due = due;
    dueTogether.set(due, (dueTogether.get(due) ?? new Set<Alarm>()).add(this));
  }

  /** Rings in `ms` milliseconds by the monotonic clock, which ignores changes of the system time. */
  setIn(ms: number): void {
    const due = clock.monotonic() + ms;
    const look = () => {
      const left = due - clock.monotonic();
      if (left > 0) this.#setTimer(left, look);
      else this.#ringNow();
    };
    this.#setTimer(due - clock.monotonic(), look);
  }

  cancel(): void {
    clock.clearTimer(this.#timer);
    if (this.#due === undefined) return;
    const alarms = dueTogether.get(this.#due);
    if (alarms?.delete(this) && alarms.size === 0) dueTogether.delete(this.#due);
    this.#due = undefined;
  }

  #setTimer(ms: number, callback: () => void): void {
    this.cancel();
    this.#timer = clock.setTimer(callback, Math.ceil(ms), this.#kind);
  }

  #ringTogether(due: Moment): void {
    this.cancel();
    // A copy, since a callback may set or cancel alarms.
    const others = [...(dueTogether.get(due) ?? [])];
    this.#ringNow();
    for (const other of others) {
      if (other.#due !== due || other.#epoch !== epoch) continue;
      other.cancel();
      other.#ringNow();
    }
  }

  #ringNow(): void {
    callBack(() => this.runInAsyncScope(this.#ring));
  }
}
