/** What the measures of scheduled jobs ask of a library. */
import type { OwnServer } from '../../tests/support/servers.js';
import type { Named } from '../table.js';

/** One library on one kind of server. */
export interface Scheduler extends Named {
  readonly store: 'redis' | 'persistent redis' | 'memcached' | 'postgres';
  /** Every setting that is not the default. */
  readonly settings: string;
  /** Connects an application server. The library is loaded only now, since a process needs only one. */
  open(terms: Terms, onError: (error: unknown) => void): Promise<Application>;
}

/** What all application servers of a fleet agree on. */
export interface Terms extends Pick<OwnServer, 'port'> {
  /** Keeps the fleet apart from others on the same store. */
  readonly fleet: string;
  /** After how many milliseconds a silent server counts as dead. Default: that of the library. */
  readonly ttl?: number;
  /** How often a run may begin. Default: the application does not care. */
  readonly attempts?: number | undefined;
  /** The size of an SQL pool. Default: that of the library. */
  readonly maxConnections?: number;
}

/** Libraries that can tell a job to stop pass a signal. */
export type Body = (signal?: AbortSignal) => Promise<void>;

export interface Application {
  /** Resolves when the job is scheduled. */
  schedule(name: string, pattern: string, body: Body): Promise<void>;
  /** What the library's manual advises for SIGTERM. A running job has `wait` milliseconds. */
  shutDown(wait: number): Promise<void>;
}

/** A pattern with seconds, in UTC, that is due each day at this time. */
export function dailyAt(time: number): string {
  const date = new Date(time);
  return `${date.getUTCSeconds()} ${date.getUTCMinutes()} ${date.getUTCHours()} * * *`;
}

/** The first whole second that is at least `lead` milliseconds away. */
export function dueIn(lead: number): number {
  return Math.ceil((Date.now() + lead) / 1_000) * 1_000;
}
