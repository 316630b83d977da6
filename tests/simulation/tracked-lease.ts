/** The checker's records of leases and of pending calls, and how exact their times are. */
import type { Lease } from '../../src/lease/lease.js';
import type { SimulatedProcess } from './process.js';

/** How late a timer may fire, in milliseconds. */
export const timerSlack = 3;
/** How long a process may need to catch up after a stall, in milliseconds. */
export const catchUpTime = 20;

/** A call to the library that has not returned yet. */
export interface Call {
  /** Calls are numbered in the order in which they begin. */
  readonly number: number;
  readonly process: SimulatedProcess;
  readonly what: string;
  readonly startMonotonic: number;
  /** The call must return within this time, in milliseconds of its process. */
  within: number;
  /** The extra time that it gets after a stall, which may have delayed its remaining requests. */
  readonly catchUp: number;
  /** How many may hold the lock at once. 1: the lock is exclusive. */
  readonly limit: number;
  /** The lock in whose queue the call waits, if it waits in one. */
  readonly queue: string | undefined;
  /** After an error of the store, the call leaves its queue, and later joins it again at the end. */
  readonly waitForStore: boolean;
  /** The call has got its lease. */
  isServed: boolean;
  /** For `once`: the store has told the process that the period is finished. */
  isToldDone: boolean;
}

/** A lease that the library has given to a process. */
export interface TrackedLease {
  readonly process: SimulatedProcess;
  readonly lease: Lease;
  /** How many may hold the lock at once. 1: the lock is exclusive. */
  readonly limit: number;
  /** The signal of the lease; undefined if the program does not use it. */
  signal: AbortSignal | undefined;
  /** What the program has done with the lease; `open` until it does anything. */
  status: 'open' | 'released' | 'handed over';
  /** When the program got the lease, in true time. */
  readonly grantedAt: number;
  /** For how long the lock may stay blocked after the release, in milliseconds. */
  lapse: number;
  /** When the lease must end at the latest, by the lease time of its process. */
  latestEnd?: number | undefined;
  /** A release is in flight, and the lease was held when it began. */
  isReleasing: boolean;
  /** The library has reported the end of the lease. */
  hasEnded: boolean;
  /** The store has answered that the lease is no longer held. */
  isRefused: boolean;
}

export function isPast(deadline: number, process: SimulatedProcess): boolean {
  return process.leaseTime >= deadline;
}

/** Names a token and its process in the details of a violation. */
export function label(token: string, process: SimulatedProcess | undefined): string {
  return `${token.slice(0, 4)} of ${process?.name}`;
}
