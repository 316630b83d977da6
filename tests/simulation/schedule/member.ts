/** One process of the fleet, from its start to its end: the application that calls `schedule`, and its bodies. */
import type { Lease } from '../../../src/index.js';
import type { Job, ScheduledRun } from '../../../src/schedule/index.js';
import { Connection } from '../connection.js';
import type { CoreCopy } from '../core.js';
import { must } from '../invariants.js';
import { SimulatedProcess } from '../process.js';
import { checkBeginning } from './beginnings.js';
import {
  type Attempt,
  type Generation,
  type History,
  named,
  type Report,
  type Run,
} from './history.js';
import { Network } from './network.js';
import { type Body, startWall } from './script.js';

/** What the processes of a fleet share. */
export interface Surroundings {
  readonly history: History;
  random(): number;
  /** Says what the body does that begins now. */
  nextBody(member: Member, run: Run): Body;
  fail(violation: unknown): void;
}

export class Member {
  readonly process: SimulatedProcess;
  readonly network: Network;
  readonly connection: Connection;
  /** The index of its server in the script. */
  readonly server: number;
  readonly start: number;
  readonly generations: Generation[] = [];
  /** How far its clock was set in all, in either direction. */
  clockSteps = 0;
  /** When it was killed, or told to stop. */
  servedUntil = Infinity;
  exitedAt = Infinity;
  readonly #around: Surroundings;
  #jobs: Job[] = [];
  readonly #stops: Promise<unknown>[] = [];
  /** The period for which a call of `job.run` is pending, or `now`. */
  #byHand: string | undefined;

  constructor(server: number, copy: CoreCopy, around: Surroundings) {
    const { history, random } = around;
    const { world, script, stores } = history;
    this.#around = around;
    this.server = server;
    this.start = world.now;
    const wall = startWall + world.now + (script.clocks[server] ?? 0);
    const name = `p${history.members.push(this) - 1}`;
    this.process = new SimulatedProcess(name, world, 1, copy, wall);
    this.network = new Network(history, this, random);
    const fates = this.network.fates();
    this.connection = new Connection(world, this.process, stores, fates, undefined, script.store);
    world.log('started', name);
    copy.core.subscribe('scheduled-run', ({ name, period, outcome, error }) => {
      const isGivenUp = Object(error).code === 'ERR_DLOCK_RUN_GIVEN_UP';
      this.#report(name, period, isGivenUp ? 'given-up' : outcome);
    });
    this.#scheduleAll();
  }

  get latest(): Generation {
    return this.generations.at(-1) as Generation;
  }

  /** Whether it is running, and has not been told to stop. */
  get isServing(): boolean {
    return this.servedUntil === Infinity;
  }

  /** Stops all jobs, and then exits, as an application does on SIGTERM. */
  stop(wait: number): void {
    this.servedUntil = Math.min(this.servedUntil, this.#around.history.world.now);
    this.process.do('calls', () => {
      if (this.latest.stopped) return;
      this.#stopAll(wait);
      void Promise.all(this.#stops).then(() => this.exit());
    });
  }

  reload(wait: number): void {
    this.process.do('calls', () => {
      if (!this.isServing) return;
      this.#stopAll(wait);
      this.#scheduleAll();
    });
  }

  /** Calls `run` of the first job, unless such a call is pending. */
  runByHand(which: 'now' | 'latest'): void {
    this.process.do('calls', () => {
      const { interval } = this.#around.history.script.timetable;
      const time = new Date(Math.floor(this.process.wall() / interval) * interval);
      if (this.#byHand || this.latest.stopped) return;
      this.#byHand = which === 'now' ? which : time.toISOString().replace('.000', '');
      const settle = () => (this.#byHand = undefined);
      const reject = () => {
        for (const { period, attempts } of this.#around.history.runs) {
          const last = attempts.at(-1);
          if (period === this.#byHand && last?.member === this && last.isByHand)
            last.isRejected = true;
        }
        settle();
      };
      this.#jobs[0]?.run(which === 'now' ? undefined : time).then(settle, reject);
    });
  }

  exit(): void {
    const { running, world } = this.#around.history;
    if (this.process.alive) world.log('exited', this.process.name);
    for (const attempt of running) if (attempt.member === this) this.#end(attempt, 'killed');
    this.servedUntil = Math.min(this.servedUntil, world.now);
    this.exitedAt = Math.min(this.exitedAt, world.now);
    this.process.kill();
    this.connection.abandon();
  }

  #stopAll(wait: number): void {
    const { world } = this.#around.history;
    const generation = this.latest;
    generation.stopped = { at: world.now, wait };
    const stops = Promise.all(this.#jobs.map((job) => job.stop({ wait })));
    this.#stops.push(stops.then(() => (generation.endedAt = world.now), this.#around.fail));
    this.process.later(wait + 2, () => this.#check(() => this.#checkAllAborted(generation)));
  }

  #scheduleAll(): void {
    const { jobs, world } = this.#around.history;
    this.generations.push({ member: this, start: world.now, startWall: this.process.wall() });
    // With the same order everywhere, the servers would meet at each lock at the same moment.
    const names = this.server % 2 === 0 ? jobs : jobs.reverse();
    this.#jobs = names.map((name) => this.#schedule(name, this.latest));
  }

  #schedule(name: string, generation: Generation): Job {
    const { history } = this.#around;
    const { timetable, options } = history.script;
    return this.process.core.schedule(
      this.connection.store,
      name,
      timetable.pattern,
      (lease, run) => this.#work(generation, lease, run),
      { ...options, onError: (error, { period }) => this.#report(name, period, 'error', error) },
    );
  }

  #work(
    generation: Generation,
    lease: Lease,
    { time, period, attempt: number }: ScheduledRun,
  ): Promise<void> {
    const { history, nextBody } = this.#around;
    const { process } = this;
    const run = history.run(lease.name, time.getTime(), period);
    const { ms, end, onAbort } = nextBody(this, run);
    const signal = onAbort === 'ignores' ? undefined : lease.signal;
    // Not `lease.held`, by which the body would learn of a loss.
    const hasLease = () => JSON.parse(JSON.stringify(lease)).state === 'held';
    // The signal of a process that was stalled aborts only when that process resumes.
    const isAtWork = () =>
      signal && process.awakeFor > 1 ? !signal.aborted : hasLease() && !signal?.aborted;
    const attempt: Attempt = {
      member: this,
      generation,
      run,
      number,
      isByHand: period.includes('.') || period === this.#byHand,
      start: history.world.now,
      signal,
      isAtWork,
    };
    history.world.log('body began', process.name, () => `${named(run)} attempt ${number}`);
    this.#check(() => checkBeginning(history, attempt));
    run.attempts.push(attempt);
    history.running.add(attempt);
    // Once the timer of `maxHold` has fired, the attempt has failed. A body that blocks the process may end before that.
    let hasTimedOut = false;
    const { maxHold } = history.script.options;
    if (maxHold) process.setTimer(() => (hasTimedOut = true), maxHold);
    return new Promise((resolve, reject) => {
      const finish = (throws: boolean, error: unknown) => {
        const wasLost = !hasLease();
        const isAborted = signal ? signal.aborted || wasLost : hasTimedOut;
        const hasFailed = throws && error !== signal?.reason && !generation.stopped;
        const how = hasFailed ? 'threw' : isAborted || throws ? 'aborted' : 'succeeded';
        this.#end(attempt, how, wasLost);
        if (throws) reject(error);
        else resolve();
      };
      if (end !== 'hangs') process.later(ms, () => finish(end === 'throws', new Error('failed')));
      signal?.addEventListener('abort', () => {
        this.#check(() => this.#checkAbort(attempt, signal.reason));
        const error = onAbort === 'fails' ? new Error('cancelled') : signal.reason;
        process.later(20, () => finish(onAbort !== 'returns', error));
      });
    });
  }

  #checkAbort({ generation, run, end }: Attempt, reason: unknown): void {
    if (end || reason instanceof this.process.core.LeaseLostError) return;
    const { at = Infinity, wait = 0 } = generation.stopped ?? {};
    const isInTime = this.#around.history.world.now >= at + wait;
    must(isInTime, 'a stop aborts a body when `wait` is over', named(run));
  }

  #checkAllAborted(stopped: Generation): void {
    for (const { generation, run, signal } of this.#around.history.running) {
      const isOverdue = generation === stopped && signal?.aborted === false;
      must(!isOverdue, 'a stop aborts a body when `wait` is over', named(run));
    }
  }

  #end(attempt: Attempt, how: NonNullable<Attempt['end']>['how'], wasLost = false): void {
    const { running, world } = this.#around.history;
    if (!running.delete(attempt)) return;
    attempt.end = { at: world.now, how, wasLost };
    world.log(`body ${how}`, this.process.name, () => named(attempt.run));
  }

  #report(job: string, period: string | undefined, what: Report['what'], error?: unknown): void {
    if (period === undefined) return;
    const { history } = this.#around;
    const run = history.run(job, Date.parse(period));
    run.reports.push({ member: this, at: history.world.now, what });
    const own = run.attempts.findLast(({ member, isByHand }) => member === this && !isByHand);
    const isDropped = what === 'lost' && own?.end?.how === 'succeeded' && own.end.wasLost;
    const invariant = 'a body that finishes without learning of its lost lease counts as done';
    this.#check(() => must(!isDropped, invariant, named(run)));
    history.world.log(`reported ${what}`, this.process.name, () => `${named(run)} ${error ?? ''}`);
  }

  /** A violation must not reach the library as an error of the body. */
  #check(check: () => void): void {
    try {
      check();
    } catch (violation) {
      this.#around.fail(violation);
    }
  }
}
