import type { Moment } from '../base/time/clock.js';

/**
 * When a lease expires: its ttl after the request was sent, less a margin of 1 % and 2 ms, since clocks differ in
 * speed. The store begins to count later, so its lock cannot expire earlier. The margin is that of the Redlock
 * algorithm (redis.io, "Distributed Locks with Redis").
 */
export function deadlineOf(start: Moment, ttl: number): Moment {
  return start + ttl - marginOf(ttl);
}

export function marginOf(ttl: number): number {
  return ttl * 0.01 + 2;
}
