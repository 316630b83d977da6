/**
 * When to ask a store that keeps a queue, but cannot notify this process: shortly before its turn, as estimated from
 * the last waits, and then every few milliseconds. All times are in milliseconds, by the monotonic clock.
 */
import { clock } from '../base/clock.js';

const shortest = 3;
/**
 * The longest pause of the first two in the queue. For the others it grows with the number of processes before them.
 */
const longest = 250;
/** A pause is this share of the time until the turn, or of the time by which the turn before it is overdue. */
const shareOfWait = 0.9;
const shareOfDelay = 1 / 5;
/** How many waits are remembered. */
const rememberedWaits = 3;

export class Approach {
  /** How long one turn took, on average, in each of the last waits. The newest is first. */
  #turns = [10];
  /** When the present wait began, or undefined if there is none; and how many others were before it. */
  #start: number | undefined;
  #aheadAtStart = 0;
  /** How many others were before it at the last answer, when that came, and since when it has been that number. */
  #ahead = 0;
  #answeredAt = 0;
  #movedAt = 0;

  granted(): void {
    if (this.#start === undefined) return;
    // The turn came at some time during the last sleep. If the whole sleep counted, the next ones would grow ever
    // longer.
    const came = (this.#answeredAt + clock.monotonic()) / 2;
    const turn = (came - this.#start) / (this.#aheadAtStart + 1);
    this.#turns = [turn, ...this.#turns].slice(0, rememberedWaits);
    this.#start = undefined;
  }

  /** How long to sleep while `ahead` others are before this process. */
  pause(ahead: number): number {
    const present = clock.monotonic();
    if (this.#start === undefined || ahead > this.#ahead) {
      this.#start = this.#movedAt = present;
      this.#aheadAtStart = ahead;
    }
    if (ahead !== this.#ahead) this.#movedAt = present;
    this.#ahead = ahead;
    this.#answeredAt = present;
    // The shortest turn, since all others wait while a process sleeps through its turn.
    const turn = Math.min(...this.#turns);
    const expected = this.#start + (this.#aheadAtStart + 1) * turn - present;
    const left = Math.min(Math.max(expected, ahead * turn), (ahead + 1) * turn);
    const delay = present - this.#movedAt - turn;
    const ms = Math.max(shortest, left * shareOfWait, delay * shareOfDelay);
    return Math.min(ms, longest * Math.max(1, ahead / 2));
  }
}
