/** A script for a fleet: servers with the same schedules, what their bodies do, and which faults occur. In milliseconds. */
import type { Memory, ServerTraits } from '../server.js';
import type { Plan } from '../trace.js';

export interface FleetScript {
  /** For the random numbers of the library and of the network. */
  readonly seed: number;
  /** How many schedules each server has. They are all due at once. */
  readonly jobs: number;
  readonly timetable: { readonly pattern: string; readonly interval: number };
  readonly options: {
    readonly ttl: number;
    readonly attempts?: number | undefined;
    readonly retryDelay?: number | undefined;
    readonly wait?: number | undefined;
    readonly catchUp?: number | undefined;
    readonly maxHold?: number | undefined;
    readonly concurrency?: { readonly group: string; readonly limit: number };
  };
  readonly store: ServerTraits & {
    readonly timeout: number;
    readonly wakes: boolean;
    readonly ordered: boolean;
    /** A message takes between half of this time and all of it. */
    readonly latency: number;
    readonly maxAttemptsInFlight?: number | undefined;
  };
  /** Whether the store is a quorum of three such stores. */
  readonly isQuorum?: boolean;
  /** For each server, how far its clock is ahead. */
  readonly clocks: readonly number[];
  /** What the bodies do, in the order in which they begin. All further ones succeed after `usualBody`. */
  readonly bodies: readonly Body[];
  readonly usualBody: number;
  /** What goes wrong in each body of the first run: it throws on the first server or on all, or stops its process. */
  readonly flaw?: 'broken server' | 'always throws' | 'stops its process' | undefined;
  readonly steps: readonly Step[];
  readonly plan?: Plan;
}

export interface Body {
  readonly ms: number;
  /** `blocks`: it blocks the event loop for its whole time, and then returns. */
  readonly end: 'returns' | 'throws' | 'hangs' | 'blocks';
  /**
   * What it does when its signal aborts. It `throws` the reason, or `fails` with an error of its own. If it `ignores`
   * the signal, it never even reads it.
   */
  readonly onAbort: 'returns' | 'throws' | 'fails' | 'ignores';
  /** A fault of its server or of the store, `early` before the body ends. */
  readonly fault?: { readonly early: number; readonly action: Action } | undefined;
}

export interface Step {
  /** The time since the previous step. The first run is due at {@link firstDue}. */
  readonly after: number;
  readonly server: number;
  readonly action: Action;
}

export type Action =
  /** A new process starts `ms` after the kill, or after the call of `stop`. */
  | { readonly do: 'kill'; readonly ms: number }
  | { readonly do: 'stop'; readonly ms: number; readonly wait: number }
  /** Stops and replaces all servers, each `ms` after the one before. */
  | { readonly do: 'deploy'; readonly ms: number; readonly wait: number }
  /** Each process stops its jobs, and schedules them again at once. */
  | { readonly do: 'reload'; readonly ms: 0; readonly wait: number }
  /** A further server starts. */
  | { readonly do: 'join'; readonly ms: 0 }
  /** The process is killed, and no other takes its place. */
  | { readonly do: 'lose machine'; readonly ms: 0 }
  /** Calls `job.run`: without a time, or for the latest due run. */
  | { readonly do: 'run now' | 'run latest'; readonly ms: 0 }
  /** With 0 `ms`, the store restarts between two answers, and no request fails. */
  | { readonly do: 'restart'; readonly ms: number; readonly memory: Memory }
  /** The store answers nothing. */
  | { readonly do: 'freeze'; readonly ms: number }
  /** One store of a quorum answers nothing, or is down and keeps its data. */
  | { readonly do: 'freeze one' | 'restart one'; readonly ms: number; readonly store: number }
  | Misdelivery
  /** The server reaches the store not at all, or loses every other reply. */
  | { readonly do: 'partition' | 'lose replies'; readonly ms: number }
  | { readonly do: 'stall' | 'set clock'; readonly ms: number };

/** For `ms`, the requests of a server go wrong. Each reaches the store, or reaches it again, up to `by` later. */
export interface Misdelivery {
  /**
   * - `delay requests`: one in five is late. It has failed by then, or is still in flight
   * - `hold requests`: all are late, so the server is cut off as in a partition
   * - `repeat requests`: all arrive twice, if the store `keeps`
   */
  readonly do: 'delay requests' | 'hold requests' | 'repeat requests';
  readonly ms: number;
  readonly by: number;
}

/** The true time at which the first run is due. */
export const firstDue = 5_000;

/** What a correct wall clock shows at the start of a script. The first run is due at a full minute. */
export const startWall = Date.UTC(2026, 0, 1) - firstDue;
