/**
 * The two kinds of time: the monotonic clock, for time limits, waits and pauses, since it ignores changes of the system
 * time; and `now`, for the expiry of leases. Tests replace all clocks and timers here.
 */
import { performance } from 'node:perf_hooks';
import * as timers from 'node:timers';

/** The clocks and timers. All times are in milliseconds. */
export interface Clock {
  /** Never goes back, but may stop while the machine is suspended. */
  monotonic(): number;
  /** Time since the epoch. Somebody may set it forward or back. */
  wall(): number;
  /** Calls back once, after at least `ms` of the monotonic clock. By default, the timer is `awaited`. */
  setTimer(callback: () => void, ms: number, kind?: TimerKind): unknown;
  clearTimer(timer: unknown): void;
}

/** Whether a caller waits for the timer: only then does it keep the process alive. */
export type TimerKind = 'awaited' | 'idle';

/** The longest delay of a timer in Node.js, about 24.8 days. With a longer one it would fire at once. */
export const longestTimer = 2 ** 31 - 1;

/**
 * Taken when the library is loaded: if a test fakes the global timers and clocks, and restores them later, leases must
 * not lose their timers. And the global `setTimeout` may be a browser's (jsdom, Electron), which returns a number.
 */
const { setTimeout, clearTimeout } = timers;
const monotonic = performance.now.bind(performance);
const wall = Date.now;

const systemClock: Clock = {
  monotonic,
  wall,
  setTimer(callback, ms, kind) {
    // Node.js warns if a delay is negative.
    const timer = setTimeout(callback, Math.max(0, Math.min(ms, longestTimer)));
    // Browser timers are numbers, without unref().
    if (kind === 'idle') (timer as Partial<NodeJS.Timeout>).unref?.();
    return timer;
  },
  clearTimer: (timer) => clearTimeout(timer as NodeJS.Timeout),
};

/** The clock in use. */
export let clock = systemClock;
/** Counts the replacements of the clock. Moments of different epochs cannot be compared. */
export let epoch = 0;

/** Replaces the clock, for tests. Without an argument it restores the system's clock. */
export function useClock(replacement: Clock = systemClock): void {
  clock = replacement;
  epoch += 1;
  suspended = 0;
  ahead = Infinity;
}

/** Whether a test controls the time, so that a timer fires only if the test advances it. */
export function isClockFake(): boolean {
  return clock !== systemClock;
}

/** Whether a test runner has faked the global timers, while Dlock still uses the real ones. */
export function ignoresFakeTimers(): boolean {
  const current = globalThis.setTimeout;
  // Tracers and jsdom replace this function, too. Jest, Vitest and Sinon give theirs a clock, and node:test has this
  // name.
  const isFake = 'clock' in current || current.name.endsWith('#createTimer');
  return isFake && clock === systemClock && current !== setTimeout;
}

/** A point in the time of leases, as {@link now} returns it. */
export type Moment = number;

/** For how long the machine has been suspended in all, as far as noticed. */
let suspended = 0;
/** By how much the wall clock is ahead of the monotonic clock, apart from rounding. */
let ahead = Infinity;

/** The wall clock shows whole milliseconds: a smaller step is rounding, not a suspension. */
const smallestStep = 1.5;

/**
 * The time by which leases expire, in milliseconds. It is the monotonic clock plus all suspensions of the machine,
 * which show afterwards as steps of the wall clock. So if somebody sets the system time forward, leases end early; if
 * somebody sets it back, nothing changes.
 */
export function now(): Moment {
  let monotonic = clock.monotonic();
  const wall = clock.wall();
  ahead = Math.min(ahead, wall - monotonic);
  if (wall - monotonic - ahead > smallestStep) {
    // The process may only have been paused between the two readings. A later reading includes such a pause.
    monotonic = clock.monotonic();
    const step = wall - monotonic - ahead;
    if (step > smallestStep) {
      suspended += step;
      ahead += step;
    }
  }
  return monotonic + suspended;
}

/** A timer of this many milliseconds lets the event loop read its sockets and run its other timers first. */
export const oneLoopIteration = 1;

/** Waits for `ms` milliseconds, however many. Changes of the system time have no effect. */
export async function pause(ms: number, kind?: TimerKind): Promise<void> {
  const end = clock.monotonic() + ms;
  for (let left = ms; left > 0; left = end - clock.monotonic()) {
    await new Promise<void>((resolve) =>
      clock.setTimer(resolve, Math.min(left, longestTimer), kind),
    );
  }
}

/** Waits for `ms` milliseconds without keeping the process alive, for background work. */
export function idlePause(ms: number): Promise<void> {
  return pause(ms, 'idle');
}
