import { clock } from '../base/time/clock.js';

/** How long a turn lasts after its first lease, in milliseconds, and how many leases it may have. */
const longestTurn = 25;
const mostLeases = 10;

/** The time in which this process may pass a lock on to its own callers, while other processes wait. */
export class Turn {
  /** Whether the last release passes the lock on to this process's next caller. */
  isPassedOn = false;
  #end = -Infinity;
  #leases = 0;

  /** Decides whether the coming release passes the lock on. */
  passOn(): boolean {
    this.isPassedOn = clock.monotonic() < this.#end && this.#leases < mostLeases;
    return this.isPassedOn;
  }

  /** Counts a lease. Unless the lock was passed on to it, a new turn begins. */
  granted(wasPassedOn: boolean): void {
    if (!wasPassedOn) this.#end = clock.monotonic() + longestTurn;
    this.#leases = wasPassedOn ? this.#leases + 1 : 1;
  }
}
