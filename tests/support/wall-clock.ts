/** Changes the wall clock of the library for a while, without changing that of the machine. */
import { clock, useClock } from '../../src/base/time/clock.js';

export const day = 24 * 3_600_000;

/** Runs `body` while the wall clock is `ahead` milliseconds ahead, or behind if negative. */
export async function withWallClock<T>(ahead: number, body: () => Promise<T>): Promise<T> {
  const real = clock;
  useClock({ ...real, wall: () => real.wall() + ahead });
  try {
    return await body();
  } finally {
    useClock(real);
  }
}
