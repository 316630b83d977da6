/** What has happened in a fleet, as its application and its operator see it. Times are true times unless they say otherwise. */

import { doneToken } from '../../../src/base/token-format.js';
import type { DlockEvents } from '../../../src/index.js';
import { attemptRecord, type Ending } from '../../../src/schedule/format.js';
import type { Entry } from '../server.js';
import type { Servers } from '../servers.js';
import type { World } from '../world.js';
import type { Member } from './member.js';
import { type Action, type FleetScript, firstDue, startWall } from './script.js';

/** The jobs of a process, from its start or a reload until the next reload or its end. */
export interface Generation {
  readonly member: Member;
  readonly start: number;
  /** What the clock of the process showed then. */
  readonly startWall: number;
  /** When `stop` was called, and with which `wait`. */
  stopped?: { readonly at: number; readonly wait: number };
  /** When those calls resolved. */
  endedAt?: number;
}

/** One call of a body. */
export interface Attempt {
  readonly member: Member;
  readonly generation: Generation;
  readonly run: Run;
  readonly number: number;
  /** Whether `job.run` has begun it. */
  readonly isByHand: boolean;
  /** Whether that call has rejected. After `maxHold`, it does so while the body goes on. */
  isRejected?: boolean;
  readonly start: number;
  /** Undefined if the body never reads it. */
  readonly signal: AbortSignal | undefined;
  /**
   * - `threw`: with an error of its own, while its job was not stopped
   * - `aborted`: it has thrown after a stop; or it has returned, but its signal had aborted or `maxHold` was over
   *
   * `wasLost`: it has succeeded without knowing that its lease was lost.
   */
  end?: {
    readonly at: number;
    readonly how: 'succeeded' | 'threw' | 'aborted' | 'killed';
    readonly wasLost?: boolean;
  };
  /** Whether the body is running, and has no reason to stop. */
  isAtWork(): boolean;
}

/** An event `scheduled-run`, or a call of `onError`. */
export interface Report {
  readonly member: Member;
  readonly at: number;
  readonly what: DlockEvents['scheduled-run']['outcome'] | 'given-up' | 'error';
}

/** One due time of one job. */
export interface Run {
  readonly job: string;
  readonly period: string;
  /** When it is due: by the wall clocks, and in true time. */
  readonly wall: number;
  readonly due: number;
  readonly attempts: Attempt[];
  readonly reports: Report[];
}

export interface Fault {
  /**
   * - `blocked`: a late request holds up all others on a connection that keeps their order
   * - `stray`: a late request or a copy has taken a lock, or has prolonged it
   * - `split record`: one store of a quorum has a record, one lacks it, and the third does not answer
   */
  readonly kind: Action['do'] | 'data loss' | 'blocked' | 'stray' | 'split record';
  readonly from: number;
  readonly to: number;
  /** Undefined: it affects all processes. */
  readonly member?: Member | undefined;
}

/** The faults that can keep one process from the store for as long as they last. */
export const cutOffs = ['partition', 'hold requests', 'blocked', 'lose replies', 'stall'] as const;

/** The faults that make requests fail. */
export const outages = ['restart', 'freeze', 'delay requests', 'split record', ...cutOffs] as const;

export class History {
  readonly script: FleetScript;
  readonly world: World;
  readonly stores: Servers;
  readonly members: Member[] = [];
  /** The faults that excuse something. A repeated request is none, nor is the failure of a quorum's minority. */
  readonly faults: Fault[] = [];
  /** The bodies that have begun, and have not ended. */
  readonly running = new Set<Attempt>();
  readonly #runs = new Map<string, Run>();

  constructor(script: FleetScript, world: World, stores: Servers) {
    this.stores = stores;
    this.script = script;
    this.world = world;
  }

  get jobs(): string[] {
    return Array.from({ length: this.script.jobs }, (_, index) => `job${index}`);
  }

  get generations(): Generation[] {
    return this.members.flatMap(({ generations }) => generations);
  }

  get runs(): Run[] {
    return [...this.#runs.values()];
  }

  /** @param wall when it is due. A run by hand has a `period` of its own. */
  run(job: string, wall: number, period = new Date(wall).toISOString().replace('.000', '')): Run {
    const fresh = { job, period, wall, due: wall - startWall, attempts: [], reports: [] };
    const run = this.#runs.get(job + period) ?? fresh;
    this.#runs.set(job + period, run);
    return run;
  }

  /** How many attempts the store has counted. An attempt can be counted although its body never began. */
  counted(run: Run): number {
    let count = 0;
    while (this.recordedAt(run, count + 1, 'began') < Infinity) count += 1;
    return count;
  }

  /** When the store learned that an attempt has begun, or has ended in that way. Infinity if it never did. */
  recordedAt({ job, period }: Run, attempt: number, event: 'began' | Ending): number {
    return this.writtenAt(attemptRecord(job, period, attempt, event));
  }

  /** When the store, or a majority of the quorum, first had a record. Infinity if it never did. */
  writtenAt(record: string): number {
    const isWrite = ({ name, token, answer }: Entry) =>
      name === record && token === doneToken && Object(answer).granted;
    return -this.stores.majorityTime(({ log }) => -(log.find(isWrite)?.at ?? Infinity));
  }

  /** Nobody may release what such a request has taken, so it delays the others as the death of a holder does. */
  noteStrays(): void {
    for (const entry of this.stores.all.flatMap(({ log }) => log)) {
      const { stray, received, sentAt = 0, token, holders, at } = entry;
      const isLate = stray || received - sentAt > this.script.store.timeout;
      if (isLate && token !== doneToken && holders.some((holder) => holder.token === token))
        this.faults.push({ kind: 'stray', from: at, to: at });
    }
  }

  /** Such a read fails, since it cannot tell whether a majority has the record: see docs/stores/quorum.md. */
  noteSplitRecords(): void {
    const isPromptRead = ({ operation, token, at, sentAt = 0 }: Entry) =>
      operation === 'extend' && token === doneToken && at <= sentAt + this.script.store.latency;
    const reads = new Map<string, { at: number; yes: Set<string>; no: Set<string> }>();
    for (const store of this.stores.all) {
      for (const { name, sentAt, at, answer } of store.log.filter(isPromptRead)) {
        const read = reads.get(name + sentAt) ?? { at, yes: new Set(), no: new Set() };
        reads.set(name + sentAt, read);
        read[answer ? 'yes' : 'no'].add(store.name);
      }
    }
    for (const { at, yes, no } of reads.values()) {
      if (yes.size === 1 && no.size === 1)
        this.faults.push({ kind: 'split record', from: at, to: at });
    }
  }

  /** Whether the job has `concurrency`, and the run became due on a server that had time to tell the store. */
  isQueued({ due, wall }: Run): boolean {
    const { options, store } = this.script;
    if (!options.concurrency) return false;
    const [from, to] = [due - this.skew, due + this.skew + 1_000];
    if (this.had(outages, from - 2 * store.timeout, to) || this.had(['data loss'], from))
      return false;
    return this.generations.some((each) => each.startWall < wall && servedUntil(each) > to);
  }

  /** Whether a body of one job can keep the other job waiting. */
  compete(job: string, other: string): boolean {
    return job === other || this.script.options.concurrency !== undefined;
  }

  /** For how long a server that stands by may not notice that the job's lock is free. */
  get standbyInterval(): number {
    const { concurrency, ttl } = this.script.options;
    return concurrency ? ttl / 2 : 0;
  }

  /** All runs of all jobs that were due by then. */
  dueUntil(time: number): Run[] {
    const runs: Run[] = [];
    for (let due = firstDue; due <= time; due += this.script.timetable.interval) {
      runs.push(...this.jobs.map((job) => this.run(job, startWall + due)));
    }
    return runs;
  }

  /** The faults of these kinds that have lasted into a time; with `member`, only those that affect it. */
  faultsIn(kinds: readonly Fault['kind'][], from: number, to = Infinity, member?: Member): Fault[] {
    return this.faults.filter(
      (fault) =>
        kinds.includes(fault.kind) &&
        fault.to >= from &&
        fault.from <= to &&
        (fault.member ?? member) === (member ?? fault.member),
    );
  }

  had(...question: Parameters<History['faultsIn']>): boolean {
    return this.faultsIn(...question).length > 0;
  }

  /** The first moment after the last attempt of a run from which no body of its job or group runs, and nothing fails, for `ms`. */
  calmAfter(run: Run, ms: number): number {
    const bodies = this.runs
      .flatMap(({ job, attempts, due }) =>
        this.compete(job, run.job)
          ? attempts.filter(({ isByHand }) => isByHand || due <= run.due)
          : [],
      )
      .map(({ start, end }) => ({ from: start, to: end?.at ?? Infinity }));
    let calm = Math.max(run.due, run.attempts.at(-1)?.start ?? 0);
    for (const { from, to } of [...bodies, ...this.faults].sort((a, b) => a.from - b.from)) {
      if (from <= calm + ms) calm = Math.max(calm, to);
    }
    return calm;
  }

  /** How far two clocks may be apart. */
  get skew(): number {
    const { clocks } = this.script;
    const steps = this.members.reduce((sum, { clockSteps }) => sum + clockSteps, 0);
    return Math.max(0, ...clocks) - Math.min(0, ...clocks) + steps;
  }
}

/** The pause after the attempt with this number has failed. */
export function retryPause({ script }: History, attempt: number): number {
  return (script.options.retryDelay ?? 1_000) * 2 ** (attempt - 1);
}

/** When the jobs were told to stop, or their process was killed. */
export function servedUntil({ member, stopped }: Generation): number {
  return Math.min(member.servedUntil, stopped?.at ?? Infinity);
}

export function hasSucceeded({ attempts }: Run): boolean {
  return attempts.some(({ end }) => end?.how === 'succeeded');
}

export function hasReported(run: Run, member: Member, what: Report['what'], since = 0): boolean {
  return run.reports.some(
    (report) => report.member === member && report.what === what && report.at >= since,
  );
}

export function named({ job, period }: Run): string {
  return `${job} ${period.slice(14, 19)}`;
}
