/** A clock for tests. Its time only advances when a test says so. It can also be set, and suspended. */
import assert from 'node:assert/strict';
import { afterEach, beforeEach } from 'node:test';
import { type Clock, type TimerKind, useClock } from '../../src/base/time/clock.js';

/**
 * Call it at the top of a test file. The returned clock replaces that of the library during each test, and starts anew
 * for each.
 */
export function useFakeClock(): FakeClock {
  const clock = new FakeClock();
  beforeEach(() => clock.install());
  afterEach(async () => {
    // Otherwise a background release could set a real timer, and continue on the clock of a later test.
    await settled();
    useClock();
  });
  return clock;
}

interface Timer {
  readonly at: number;
  readonly callback: () => void;
  readonly kind: TimerKind;
}

const startMonotonic = 1_000;
const startWall = 1_700_000_000_000;

export class FakeClock implements Clock {
  #monotonic = startMonotonic;
  #wall = startWall;
  readonly timers = new Set<Timer>();

  /** Starts anew, without timers, and replaces the clock of the library. */
  install(): void {
    this.#monotonic = startMonotonic;
    this.#wall = startWall;
    this.timers.clear();
    useClock(this);
  }

  monotonic(): number {
    return this.#monotonic;
  }

  wall(): number {
    return this.#wall;
  }

  setTimer(callback: () => void, ms: number, kind: TimerKind = 'awaited'): unknown {
    // Node.js limits the delay of a timer to this.
    const timer = { at: this.#monotonic + Math.min(Math.max(1, ms), 2 ** 31 - 1), callback, kind };
    this.timers.add(timer);
    return timer;
  }

  clearTimer(timer: unknown): void {
    this.timers.delete(timer as Timer);
  }

  get keepsProcessAlive(): boolean {
    return [...this.timers].some(({ kind }) => kind === 'awaited');
  }

  /** Advances time. Timers fire in order, and resolved promises continue before the next timer. */
  advance(ms: number): Promise<void> {
    return this.#advanceTo(this.#monotonic + ms);
  }

  async #advanceTo(end: number): Promise<void> {
    await settled();
    for (;;) {
      const next = this.#nextTimer();
      if (!next || next.at > end) break;
      this.#pass(Math.max(0, next.at - this.#monotonic));
      this.timers.delete(next);
      next.callback();
      await settled();
    }
    this.#pass(Math.max(0, end - this.#monotonic));
  }

  #nextTimer(): Timer | undefined {
    let next: Timer | undefined;
    for (const timer of this.timers) if (!next || timer.at < next.at) next = timer;
    return next;
  }

  /** Advances time from timer to timer until `promise` settles. */
  async passing<T>(promise: Promise<T>): Promise<T> {
    let isSettled = false;
    const settle = () => {
      isSettled = true;
    };
    promise.then(settle, settle);
    await settled();
    while (!isSettled) {
      const next = this.#nextTimer()?.at ?? Infinity;
      assert.ok(next < Infinity, 'the promise is pending, but no timer is left');
      await this.#advanceTo(Math.max(this.#monotonic, next));
      await settled();
    }
    return promise;
  }

  /** Advances time until a condition holds. Fails after `limit` milliseconds. */
  async eventually(
    what: string,
    holds: () => boolean | Promise<boolean>,
    limit = 15_000,
  ): Promise<void> {
    const end = this.#monotonic + limit;
    while (!(await this.passing(Promise.resolve(holds())))) {
      assert.ok(this.#monotonic <= end, `${what}: not within ${limit} ms`);
      await this.advance(10);
    }
  }

  /** Advances time while the event loop is blocked, so that no timer fires. */
  block(ms: number): void {
    this.#pass(ms);
  }

  /** Suspends the machine: the monotonic clock and the timers stop. */
  suspend(ms: number): void {
    this.#wall += ms;
  }

  /** Changes the wall clock, as an administrator or NTP does. */
  step(ms: number): void {
    this.#wall += ms;
  }

  #pass(ms: number): void {
    this.#monotonic += ms;
    this.#wall += ms;
  }
}

/** Resolves once all resolved promises have continued. */
export function settled(): Promise<void> {
  return new Promise((resolve) => setImmediate(resolve));
}
