/** Loaded once for each server of `year.test.ts`, so that each has a clock of its own. */
export { useClock } from '../../../src/base/time/clock.js';
export { schedule } from '../../../src/schedule/index.js';
