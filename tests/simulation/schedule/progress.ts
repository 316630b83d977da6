/**
 * Checks that a run which could be finished was finished, in the times that the manual promises. A fault only delays
 * what is due: the time counts again from its end. The attempts are those that the store has counted.
 */
import { must } from '../invariants.js';
import {
  type Attempt,
  type Generation,
  type History,
  hasReported,
  hasSucceeded,
  named,
  outages,
  type Run,
  retryPause,
  servedUntil,
} from './history.js';

/** A run after some of its attempts. */
interface Stage {
  readonly run: Run;
  readonly count: number;
  /** Undefined before the first attempt. */
  readonly ending: 'failed' | 'stopped' | 'interrupted' | undefined;
  /** When the last attempt ended, or the run became due. */
  readonly since: number;
  /** The body of the last attempt, if it has begun. */
  readonly body: Attempt | undefined;
  readonly areAttemptsLeft: boolean;
}

export function checkProgress(history: History, run: Run): void {
  checkFailuresReported(history, run);
  if (history.had(['data loss'], run.due - history.skew - history.script.options.ttl)) return;
  const stages = stagesOf(history, run);
  for (const stage of stages) checkNextAttempt(history, stage);
  checkTurns(history, run);
  checkLoss(history, stages.at(-1) as Stage);
}

function stagesOf(history: History, run: Run): Stage[] {
  const { attempts } = history.script.options;
  const stages: Stage[] = [
    { run, count: 0, ending: undefined, since: run.due, body: undefined, areAttemptsLeft: true },
  ];
  for (let count = 1, deaths = 0, all = history.counted(run); count <= all; count++) {
    const body = run.attempts.find(({ number }) => number === count);
    const ending = (['failed', 'stopped'] as const).find(
      (each) => history.recordedAt(run, count, each) < Infinity,
    );
    if (!ending) deaths += 1;
    const since =
      body && !ending ? endOf(history, body) : history.recordedAt(run, count, ending ?? 'began');
    const areAttemptsLeft = attempts === undefined ? count < 20 && deaths < 3 : count < attempts;
    stages.push({ run, count, ending: ending ?? 'interrupted', since, body, areAttemptsLeft });
  }
  return stages;
}

/** When the body no longer kept the job's lock. */
function endOf({ script }: History, { start, end }: Attempt): number {
  return Math.min(end?.at ?? Infinity, start + (script.options.maxHold ?? Infinity));
}

/** Two ttls, and time for the requests, a poll, the head start of other servers, and a store that rounds up. */
export function takeoverTime({ script, skew, standbyInterval }: History, count: number): number {
  const { options, store } = script;
  const requests = 20 * (count + 2) * store.latency;
  return 2 * options.ttl + 2_500 + standbyInterval + store.step + requests + skew;
}

/** The end of the first `ms` milliseconds from `start` on in which nothing fails, and no other run has the job's lock or is in its group. */
export function afterCalm(history: History, run: Run, start: number, ms: number): number {
  const { timeout } = history.script.store;
  const bodies = history.runs
    .flatMap((other) =>
      history.compete(other.job, run.job) && other !== run ? other.attempts : [],
    )
    .map((body) => ({ from: body.start, to: endOf(history, body) }));
  // A request of that time may still be on its way.
  const faults = history.faults.map(({ kind, from, to }) => ({
    from,
    to: outages.some((each) => each === kind) ? to + 2 * timeout : to,
  }));
  let calm = start;
  for (const { from, to } of [...bodies, ...faults].sort((a, b) => a.from - b.from))
    if (from <= calm + ms) calm = Math.max(calm, to);
  return calm + ms;
}

const promises = {
  due: 'a due run begins',
  failed: 'a failed run is retried after its pause',
  stopped: 'a stopped or interrupted run is taken over within two ttls',
  interrupted: 'a stopped or interrupted run is taken over within two ttls',
} as const;

function checkNextAttempt(history: History, stage: Stage): void {
  const { run, count, ending, body } = stage;
  const { options, timetable } = history.script;
  const isDone = run.attempts.some(
    ({ number, end }) => number <= count && end?.how === 'succeeded',
  );
  if (isDone || !stage.areAttemptsLeft) return;
  const began = history.recordedAt(run, count + 1, 'began');
  const end = run.due + Math.min(timetable.interval, options.wait ?? Infinity) - history.skew;
  for (const generation of history.generations) {
    if (!mayBegin(history, stage, generation)) continue;
    const { member, start } = generation;
    // A server also pauses after its own failure if the store has not heard of it.
    const isOwn = body?.member === member && hasReported(run, member, 'failed', body.start);
    const ready =
      ending === 'failed' || isOwn
        ? startOfPause(history, stage, generation) + retryPause(history, count)
        : stage.since;
    // A job waits for its own body, even after it has lost the lease.
    const ends = run.attempts
      .filter((each) => each.generation === generation && each.number < count)
      .map((each) => endOf(history, each));
    const from = Math.max(ready, start, ...ends);
    const by = afterCalm(history, run, from, takeoverTime(history, count));
    const details = `${named(run)}: ${member.process.name} could have begun attempt ${count + 1} by ${by}`;
    must(
      began <= by || by >= Math.min(end, servedUntil(generation), history.world.now),
      promises[ending ?? 'due'],
      details,
    );
  }
}

function mayBegin(history: History, { run, ending }: Stage, generation: Generation): boolean {
  const { attempts, catchUp } = history.script.options;
  const lateness = generation.startWall - run.wall;
  const cameLater = lateness >= (catchUp ?? 0);
  const isInStore = ending !== undefined || history.isQueued(run);
  if (cameLater && (!isInStore || catchUp === 0)) return false;
  if (mayHaveLeft(history, run, generation)) return false;
  if (attempts !== undefined) return true;
  return (
    !hasReported(run, generation.member, 'failed', generation.start) &&
    !(cameLater && ending === 'failed')
  );
}

/** A job that came later leaves a run that has not begun, or has failed without `attempts`, if its lock is free after a ttl. */
export function mayHaveLeft(history: History, run: Run, generation: Generation): boolean {
  const { attempts, catchUp = 0, ttl } = history.script.options;
  if (generation.startWall - run.wall < catchUp) return false;
  if (run.attempts.some((each) => each.generation === generation && !each.isByHand)) return false;
  // A late attempt follows a pause of one ttl with the lock, unless it is made by hand.
  const isLate = history.recordedAt(run, 1, 'began') > generation.start + 2 * ttl;
  if (isLate && !history.isQueued(run)) return true;
  return run.attempts.some(
    ({ isByHand, number, start }) =>
      isByHand &&
      start > generation.start + ttl &&
      (number === 1 || (!attempts && history.recordedAt(run, number - 1, 'failed') < start)),
  );
}

/** If the store cannot tell the time of the failure, the pause counts from when the process learns of it. */
function startOfPause(
  history: History,
  { run, count, since }: Stage,
  generation: Generation,
): number {
  const { options, store } = history.script;
  const learnsAt = Math.max(since, generation.start);
  const isInStore =
    !history.had(
      outages,
      learnsAt,
      afterCalm(history, run, learnsAt, options.ttl),
      generation.member,
    ) &&
    store.knowsLife &&
    history.skew < options.ttl &&
    !history.had([...outages, 'kill'], since - 2 * store.timeout, since + store.timeout) &&
    // The store has only the time of the job's last failure, which may be that of another run.
    !history.runs.some(
      (other) =>
        other !== run &&
        other.attempts.some(
          (body) =>
            body.start < run.due + history.script.timetable.interval &&
            body.end?.how !== 'succeeded' &&
            endOf(history, body) > since,
        ),
    );
  if (isInStore) return since;
  const isHandedOn = options.attempts !== undefined && !history.had(outages, since);
  const { start } = isHandedOn ? generation.member : generation;
  return afterCalm(history, run, Math.max(since, start), takeoverTime(history, count));
}

/** A healthy server that was waiting for the lock when the broken one failed gets the next attempt. */
function checkTurns(history: History, run: Run): void {
  const { flaw, options } = history.script;
  if (flaw !== 'broken server' || options.wait !== undefined || options.attempts === undefined)
    return;
  for (const [index, next] of run.attempts.entries()) {
    const last = run.attempts[index - 1];
    if (last?.member !== next.member || next.member.server > 0 || last.end?.how !== 'threw')
      continue;
    const from = last.start - 2 * options.ttl;
    if (afterCalm(history, run, from, next.start - from) > next.start) continue;
    const healthy = history.members.find(
      ({ server, start, servedUntil }) =>
        server > 0 && start <= Math.max(0, from) && servedUntil > next.start,
    );
    // Without the time of the failure, a server that came later needs one more attempt to get into step.
    const isInStep =
      history.script.store.knowsLife ||
      Number(healthy?.start) < (run.attempts[index - 2]?.start ?? run.due);
    const details = `${named(run)}: attempt ${next.number}, although ${healthy?.process.name} was up`;
    must(
      !healthy || !isInStep,
      'a broken server does not keep the retries from a healthy one',
      details,
    );
  }
}

function checkLoss(history: History, { run, ending, since, areAttemptsLeft }: Stage): void {
  const { options, timetable } = history.script;
  if (!areAttemptsLeft) return;
  const isTold = (what: string) => run.reports.some((report) => report.what === what);
  // An ending may have reached the store late.
  const isUnsure = options.attempts === undefined && history.had(outages, run.due - history.skew);
  must(!isTold('given-up') || isUnsure, 'a run with attempts left is not given up', named(run));
  if (hasSucceeded(run) || ending !== 'failed' || options.attempts === undefined) return;
  const end = run.due + timetable.interval;
  const by = afterCalm(history, run, Math.max(end, since), takeoverTime(history, 0));
  const witness = history.generations.find(
    (each) =>
      each.startWall < run.wall + (options.catchUp === 0 ? 0 : timetable.interval) &&
      Math.min(servedUntil(each), history.world.now) > by,
  );
  const details = `${named(run)}, not by ${witness?.member.process.name}`;
  must(
    !witness || isTold('missed'),
    'a run that ends with attempts left is reported as missed',
    details,
  );
}

function checkFailuresReported(history: History, run: Run): void {
  for (const { member, start, end, isByHand } of run.attempts) {
    if (end?.how !== 'threw' || isByHand) continue;
    const by = afterCalm(history, run, end.at, history.script.options.ttl);
    if (by >= Math.min(member.exitedAt, history.world.now)) continue;
    must(hasReported(run, member, 'error', start), 'each failure is reported', named(run));
  }
}

/** It waits for a body that has exceeded `maxHold` for one more ttl. */
export function checkStops(history: History): void {
  const { options, store } = history.script;
  const bodies = history.runs.flatMap(({ attempts }) => attempts);
  for (const generation of history.generations) {
    const { member, stopped, endedAt = Infinity } = generation;
    if (!stopped) continue;
    const ends = bodies
      .filter((body) => body.generation === generation)
      .map((body) => endOf(history, body));
    const by = Math.max(stopped.at, ...ends) + options.ttl + store.timeout;
    const isOverdue = Math.min(endedAt, member.exitedAt, history.world.now) > by;
    must(
      !isOverdue || history.had(outages, stopped.at - options.ttl, by),
      'a stop resolves soon after its body has ended',
      member.process.name,
    );
  }
}
