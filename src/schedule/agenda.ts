/**
 * Follows the clock to know the latest due run. Starts an audit for each run for which this server does not stand by.
 */
import { clock } from '../base/time/clock.js';
import { type AuditTerms, audit } from './audit.js';
import { throughBacklog } from './backlog.js';
import { DueRun } from './due-run.js';
import { recordQueued } from './group.js';
import type { Plan } from './plan.js';
import { shortestRetain } from './records.js';
import { Registration } from './registration.js';
import { handOn, handOnFailure, isHandedOn, takeBack } from './reload.js';
import { tolerance } from './witness.js';

export class Agenda {
  /** When the next run is due. */
  next: number;
  /** Called when an audit finds that this server is to stand by for the latest run. */
  onResume = () => {};
  readonly #plan: Plan;
  readonly #audited = new Set<DueRun>();
  #latest: DueRun | undefined;
  #registration: Registration | undefined;
  /** The latest time that the clock has shown. */
  #seen: number;

  constructor(plan: Plan) {
    const start = clock.wall();
    this.#plan = plan;
    this.#seen = start;
    this.#latest = runBefore(plan, start);
    this.next = plan.timetable.after(start);
  }

  /**
   * The latest due run. Runs never pile up: after an overrun, a suspension or a jump of the clock, only this run may
   * start.
   */
  latest(): DueRun | undefined {
    const time = clock.wall();
    // A clock that was far ahead has been corrected. Do not wait for it to get there again.
    if (time < this.#seen - shortestRetain) {
      this.#seen = time;
      this.#latest?.supersede();
      this.#latest = undefined;
      this.next = this.#plan.timetable.after(time);
    }
    this.#seen = Math.max(this.#seen, time);
    if (time >= this.next) this.#advance(time);
    return this.#latest;
  }

  /** Begins an audit in the background, unless the run has one. */
  audit(run: DueRun, terms: AuditTerms = {}): void {
    if (run.state === 'ended' || this.#audited.has(run)) return;
    this.#audited.add(run);
    const end = (isResumed: boolean) => {
      this.#audited.delete(run);
      if (!isResumed) return;
      run.state = 'due';
      this.onResume();
    };
    this.#plan.shutdown.track(audit(this.#plan, run, terms).then(end));
  }

  /**
   * At the start, registers the job, and audits the last two runs: the earlier one may have overrun, so that no server was
   * left to notice. Of the runs that never began, only the last one that this server does not catch up is reported. It
   * stands for all before it.
   */
  async auditEarlierRuns(latest: DueRun): Promise<void> {
    const plan = this.#plan;
    if (plan.catchUp === 0) return;
    const registration = new Registration(
      plan,
      latest.records,
      () => (this.#latest ?? latest).records,
    );
    this.#registration = registration;
    const wasDue = latest.part === 'due';
    const earlier = runPreceding(plan, latest);
    // Performance: with thousands of new jobs, each request counts. If this fails, the audits ask again.
    const isEarlierOfInterest = await throughBacklog(
      plan,
      async () => (await registration.existed()) || earlier?.records.isStarted(),
    ).catch(() => true);
    // The job may be known only by its first success, and that may have been the latest run, or one after it.
    const isOpen = () => latest.isLatest && latest.state !== 'ended';
    const isExpected = async () =>
      (await registration.existed()) && isOpen() && !(await latest.records.isDone());
    if (earlier && isEarlierOfInterest) {
      const isCaughtUp = wasDue || latest.mayCatchUp();
      const isEarlierExpected = async () =>
        (await isExpected()) && !(await earlier.records.predatesJob());
      this.audit(earlier, isCaughtUp ? { isExpected: isEarlierExpected } : {});
    }
    // A server whose clock is a little behind may just be beginning the run, and a catch-up would cost it a pause.
    const delay = Math.max(0, latest.slot.time + tolerance - clock.wall());
    if (!wasDue && latest.records.areKept) this.audit(latest, { isExpected, delay });
  }

  renewRegistration(): void {
    this.#registration?.renewIfDue();
  }

  /**
   * Called when the job stops. If the application schedules the job again, the new job inherits a run that is due at
   * this very moment, or the pause before a retry.
   */
  handOn(): void {
    const run = this.latest();
    // With `catchUp: 0`, a run that is interrupted is not resumed.
    const isOver = run?.state === 'ended' || (run?.state === 'running' && this.#plan.catchUp === 0);
    if (isOver) takeBack(this.#plan, run.slot.time);
    else if (run?.part === 'due') handOn(this.#plan, run.slot.time);
    handOn(this.#plan, this.next);
    if (!isOver && run?.retry.failure) handOnFailure(this.#plan, run.slot.time, run.retry.failure);
  }

  #advance(time: number): void {
    const plan = this.#plan;
    const { timetable } = plan;
    if (this.#latest) this.#close(this.#latest);
    let run = new DueRun(plan, this.next, 'due');
    while (run.slot.end <= time) {
      this.#close(run);
      // One report stands for all runs that the store has forgotten.
      const oldestKept = run.records.areKept ? 0 : timetable.after(time - run.records.retain);
      const following = Math.min(oldestKept, timetable.latest(time));
      run = new DueRun(plan, Math.max(run.slot.end, following), 'due');
    }
    this.#latest = run;
    this.next = run.slot.end;
    recordQueued(plan, run);
  }

  #close(run: DueRun): void {
    run.supersede();
    // A server whose clock is a little behind may just be beginning the run that has passed here.
    this.audit(run, { delay: tolerance });
  }
}

/** The run that was due before `start`, unless this server ignores it. */
function runBefore(plan: Plan, start: number): DueRun | undefined {
  const { timetable, catchUp } = plan;
  const time = timetable.latest(start);
  if (isHandedOn(plan, time)) return new DueRun(plan, time, 'due');
  if (catchUp === 0 || time === -Infinity) return undefined;
  return new DueRun(plan, time, start - time <= (catchUp ?? -1) ? 'due' : 'late');
}

/** The run before `run`, unless the store has forgotten it. */
function runPreceding(plan: Plan, run: DueRun): DueRun | undefined {
  const time = plan.timetable.latest(run.slot.time - 1);
  if (time === -Infinity) return undefined;
  const earlier = new DueRun(plan, time, 'late');
  earlier.supersede();
  return earlier.records.areKept ? earlier : undefined;
}
