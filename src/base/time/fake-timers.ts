/** Lets the tests of an application control Dlock's time. */
import { clock, longestTimer, useClock } from './clock.js';

/**
 * For tests with a `MemoryStore`: makes Dlock use the global `setTimeout` and `Date`, and so the fake timers of
 * node:test, Vitest or Jest. Fake both of them. Call it before the test takes a lock or starts a schedule.
 *
 * @returns a function that restores real time. Release all leases and stop all schedules first.
 */
export function followFakeTimers(): () => void {
  const previous = clock;
  let elapsed = Math.ceil(previous.monotonic());
  let lastDate = Date.now();
  useClock({
    wall: () => Date.now(),
    // Derived from the date, since node:test does not fake `performance.now`.
    monotonic() {
      const date = Date.now();
      elapsed += Math.max(0, date - lastDate);
      lastDate = date;
      return elapsed;
    },
    setTimer(callback, ms, kind) {
      const clear = clearTimeout;
      const timer = setTimeout(callback, Math.max(1, Math.min(Math.ceil(ms), longestTimer)));
      if (kind === 'idle') timer.unref?.();
      return () => clear(timer);
    },
    clearTimer: (timer) => (typeof timer === 'function' ? timer() : previous.clearTimer(timer)),
  });
  return () => useClock(previous);
}
