/** What a pool needs from one connection to a server, and when a connection must be asked whether it still works. */
import { longestTimer } from '../../../base/time/clock.js';

/** A connection, from before it is opened until it is destroyed. It must not keep the process alive. */
export interface PooledConnection {
  /** Connects and logs in. The connection calls `onClosed` if it ends by itself later. */
  open?(onClosed: () => void): Promise<unknown>;
  /** Asks a harmless question, and resolves if the connection works. */
  ping(): Promise<unknown>;
  /** What an error of a request says about the connection. Default: `broken`. */
  judge?(error: unknown): Verdict;
  /** Says goodbye to the server. */
  end?(): Promise<unknown>;
  /** Tells the server to stop the request in flight. */
  cancel?(): Promise<unknown>;
  /** Closes the connection at once, in any state. */
  destroy?(): void;
}

/**
 * - `working`: the server has answered with the error, and would give the same answer on a new connection.
 * - `outdated`: the server has answered with the error, but a new connection may do better. It may lead to the
 *   successor of a server that takes no writes, and its session has the latest privileges and settings.
 * - `broken`: the connection has failed.
 */
export type Verdict = 'working' | 'outdated' | 'broken';

/**
 * After how many milliseconds without an answer a router may have forgotten a connection. Most routers wait for
 * minutes. With the default ttl, renewals come three times as often.
 */
export const longestSilence = 30_000;

/** For how many milliseconds a connection may take to answer a ping, before a new one is opened beside it. */
export function graceOf(timeout: number): number {
  return Math.min(500, timeout / 4);
}

/** However short `timeout` is, connecting may take five seconds. Later requests then find the connection. */
export function connectTimeoutFor(timeout: number): number {
  return Math.max(timeout, 5_000);
}

/**
 * After how many milliseconds without an answer a connection counts as dead. A server can vanish without closing its
 * connections. The limit leaves the server time to report its own timeout first: MariaDB rounds that up to whole
 * seconds.
 */
export function deadAfter(timeout: number): number {
  return Math.min(timeout + 1_000, longestTimer);
}
