/**
 * A simulated process, with its own copy of the core and its own clocks. It can be stalled (time passes, but none of
 * its code runs), suspended with its machine (its monotonic clock stops as well), and killed.
 */
import type { Clock } from '../../src/base/time/clock.js';
import type { Lease } from '../../src/lease/lease.js';
import type { Core, CoreCopy } from './core.js';
import { Violation } from './invariants.js';
import type { ScheduledEvent, World } from './world.js';

/** What runs first when a stall ends. In Node.js it can be either. */
export type First = 'timers' | 'replies';
type Kind = First | 'calls';

interface Timer {
  readonly callback: () => void;
  /** By the monotonic clock. */
  readonly due: number;
  event: ScheduledEvent | undefined;
}

/** So early that no lease has expired yet, however long the machine has been suspended since. */
const longAgo = -1e12;

/** The core takes a step of the wall clock up to this size for imprecision, not for a suspension. In milliseconds. */
const smallestStep = 1.5;

export class SimulatedProcess implements Clock {
  readonly name: string;
  readonly copy: CoreCopy;
  readonly timers = new Set<Timer>();
  readonly #world: World;
  /** The speed of its clocks: in one second of true time they advance by `rate` seconds. */
  readonly #rate: number;
  #alive = true;
  /** When its last stall ends, or ended, in true time. */
  #awakeAt = 0;
  /** Whether the machine is suspended. A flag, since other events can happen at the very moment when the sleep ends. */
  #asleep = false;
  #deferred: { kind: Kind; run: () => void }[] = [];
  /** A true time, and what the clocks showed then. They advance from there. */
  #base: { at: number; monotonic: number; wall: number };
  /** Set while the simulation reads the remaining time of a lease, which the core must not notice. */
  #isLookedAt = false;
  /** How far the wall clock was ahead of the monotonic clock when the core last read them. */
  #ahead = NaN;
  /** The steps of the wall clock: by how many milliseconds, and when by the monotonic clock. */
  readonly #steps: { readonly at: number; readonly ms: number }[] = [];

  /** @param wall what its wall clock shows at its start. */
  constructor(name: string, world: World, rate: number, copy: CoreCopy, wall = 1_700_000_000_000) {
    this.name = name;
    this.#world = world;
    this.#rate = rate;
    this.copy = copy;
    this.#base = { at: world.now, monotonic: 1_000, wall };
    this.core.useClock(this);
  }

  get core(): Core {
    return this.copy.core;
  }

  get alive(): boolean {
    return this.#alive;
  }

  get awake(): boolean {
    return this.#alive && this.#world.now >= this.#awakeAt;
  }

  /** For how long it has been running since its last stall, in true time. */
  get awakeFor(): number {
    return this.#world.now - this.#awakeAt;
  }

  /** Whether none of its code will run unless something calls it. */
  get idle(): boolean {
    return this.awakeFor > 0 && this.timers.size === 0;
  }

  monotonic(): number {
    if (this.#isLookedAt) return longAgo;
    const { at, monotonic } = this.#base;
    return this.#asleep ? monotonic : monotonic + (this.#world.now - at) * this.#rate;
  }

  wall(): number {
    if (this.#isLookedAt) return longAgo + this.#ahead;
    const { at, wall } = this.#base;
    const present = wall + (this.#world.now - at) * this.#rate;
    const ahead = present - this.monotonic();
    if (!(ahead >= this.#ahead && ahead <= this.#ahead + smallestStep)) this.#ahead = ahead;
    return present;
  }

  /** The monotonic time plus the suspensions that the core will notice when it next reads its clocks. */
  get leaseTime(): number {
    const monotonic = this.monotonic();
    const { at, wall } = this.#base;
    const step = wall + (this.#world.now - at) * this.#rate - monotonic - this.#ahead;
    return monotonic + (step > smallestStep ? step : 0);
  }

  /** When its `leaseTime` reaches `deadline`, in true time. */
  trueTimeOf(deadline: number): number {
    return this.#world.now + (deadline - this.leaseTime) / this.#rate;
  }

  /** For how long the machine was suspended, or seemed to be, within the last `ms` of the monotonic clock. */
  suspendedWithin(ms: number): number {
    const recent = this.#steps.filter(({ at }) => at >= this.monotonic() - ms);
    return recent.reduce((sum, step) => sum + step.ms, 0);
  }

  setTimer(callback: () => void, ms: number): unknown {
    const delay = Math.min(Math.max(1, ms), 2 ** 31 - 1);
    const fire = () => {
      try {
        callback();
      } catch (error) {
        // In Node.js, the error of a timer would end the process.
        throw error instanceof Violation
          ? error
          : new Violation('no uncaught exception', `${error}`);
      }
    };
    const timer: Timer = { callback: fire, due: this.monotonic() + delay, event: undefined };
    this.timers.add(timer);
    this.#schedule(timer);
    return timer;
  }

  clearTimer(timer: unknown): void {
    if (!this.timers.delete(timer as Timer)) return;
    const { event } = timer as Timer;
    if (event) event.run = undefined;
  }

  /** Runs code in this process: at once, or when its stall is over. */
  do(kind: Kind, run: () => void): void {
    if (!this.#alive) return;
    if (this.awake) run();
    else this.#deferred.push({ kind, run });
  }

  /** Runs code in this process after `ms` of true time. */
  later(ms: number, run: () => void): void {
    this.#world.in(ms, () => this.do('calls', run));
  }

  /** Stops all code of the process for `ms`. */
  stall(ms: number, first: First): void {
    this.#awakeAt = Math.max(this.#awakeAt, this.#world.now + ms);
    this.#world.at(this.#awakeAt, () => this.#wake(first));
  }

  /** Suspends the machine for `ms`. */
  sleep(ms: number, first: First): void {
    if (this.#asleep) return;
    this.#world.log('machine suspended', this.name);
    this.#rebase();
    this.#asleep = true;
    this.#world.in(ms, () => {
      this.#rebase();
      this.#asleep = false;
      this.#steps.push({ at: this.monotonic(), ms: ms * this.#rate });
    });
    this.stall(ms, first);
  }

  /** Moves the wall clock by `ms`. */
  setWall(ms: number): void {
    this.#world.log(ms < 0 ? 'clock set back' : 'clock set ahead', this.name);
    this.#base.wall += ms;
    const stall = Math.max(0, this.#awakeAt - this.#world.now);
    if (ms > 0) this.#steps.push({ at: this.monotonic() + stall, ms });
  }

  kill(): void {
    this.#alive = false;
    for (const timer of this.timers) this.clearTimer(timer);
    this.#deferred = [];
  }

  /**
   * When a lease ends, by the monotonic clock and the suspensions that the core has noticed; undefined if it has ended.
   * Meanwhile the clocks show a time long ago, so that the core does not notice an expiry because of this call.
   */
  deadlineOf(lease: Lease): number | undefined {
    this.#isLookedAt = true;
    try {
      const { remaining } = lease;
      return remaining > 0 ? longAgo + remaining : undefined;
    } finally {
      this.#isLookedAt = false;
    }
  }

  #rebase(): void {
    const at = this.#world.now;
    const { at: before, wall } = this.#base;
    const passed = (at - before) * this.#rate;
    this.#base = { at, monotonic: this.monotonic(), wall: wall + passed };
  }

  #schedule(timer: Timer): void {
    const left = Math.max(0, timer.due - this.monotonic());
    timer.event = this.#world.in(left / this.#rate, () =>
      this.do('timers', () => this.#fire(timer)),
    );
  }

  #fire(timer: Timer): void {
    if (!this.timers.has(timer)) return;
    // The monotonic clock may have stopped meanwhile.
    const early = timer.due - this.monotonic() > 1e-6;
    if (early) this.#schedule(timer);
    else if (this.timers.delete(timer)) timer.callback();
  }

  #wake(first: First): void {
    if (!this.awake) return;
    const order: Kind[] =
      first === 'timers' ? ['timers', 'replies', 'calls'] : ['replies', 'timers', 'calls'];
    const deferred = order.flatMap((kind) => this.#deferred.filter((entry) => entry.kind === kind));
    this.#deferred = [];
    for (const { kind, run } of deferred) this.#world.in(0, () => this.do(kind, run));
  }
}
