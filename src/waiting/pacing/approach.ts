/**
 * When to ask a store that keeps a queue, but cannot notify this process: shortly before its turn, as estimated from
 * the last waits, and then every few milliseconds. All times are in milliseconds, by the monotonic clock.
 */
import { clock } from '../../base/time/clock.js';

const shortest = 3;
/** The longest pause with up to two processes ahead in the queue. Further back, it grows with their number. */
const longest = 250;
/** The longest pause anywhere in the queue: a deployment may have ended all processes that are ahead. */
const longestFarBack = 5_000;
/** A pause lasts for this share of the estimated time until this process's turn. */
const shareOfWait = 0.9;
/** If the queue has not moved when it should have, a pause lasts for at least this share of the delay. */
const shareOfDelay = 1 / 5;
const rememberedWaits = 3;

export class Approach {
  /** How long one turn took, on average, in each of the last waits. The newest is first. */
  #turns = [10];
  /** When the present wait began. Undefined between waits. */
  #start: number | undefined;
  #aheadAtStart = 0;
  /** How many processes were ahead of this one at the last answer. */
  #ahead = 0;
  #answeredAt = 0;
  /** When the number of processes ahead last changed. */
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
    // Assume the shortest of the last turns, since all other processes wait if this one sleeps through its turn.
    const turn = Math.min(...this.#turns);
    const expected = this.#start + (this.#aheadAtStart + 1) * turn - present;
    const left = Math.min(Math.max(expected, ahead * turn), (ahead + 1) * turn);
    const delay = present - this.#movedAt - turn;
    const ms = Math.max(shortest, left * shareOfWait, delay * shareOfDelay);
    return Math.min(ms, longest * Math.max(1, ahead / 2), longestFarBack);
  }
}
