/** Judges each run when the script is over. Each exception here is one that the manual lists. */
import { periodLock } from '../../../src/base/arguments/names.js';
import { must } from '../invariants.js';
import { checkCaughtUp, checkMissExisted } from './catch-up.js';
import {
  type Generation,
  type History,
  hasReported,
  hasSucceeded,
  named,
  outages,
  type Report,
  type Run,
  retryPause,
  servedUntil,
} from './history.js';
import { checkProgress, checkStops, mayHaveLeft } from './progress.js';
import { firstDue } from './script.js';

/** @param calmAt when the last fault has ended. A later run may still be in progress. */
export function judge(history: History, calmAt: number): void {
  history.noteStrays();
  if (history.stores.isQuorum) history.noteSplitRecords();
  for (const run of history.dueUntil(calmAt)) {
    checkPause(history, run);
    checkProgress(history, run);
    checkCaughtUp(history, run);
    if (hasSucceeded(run)) continue;
    checkReported(history, run);
    checkTakeover(history, run);
    checkGivenUp(history, run);
  }
  checkStops(history);
  for (const run of history.runs) {
    for (const report of run.reports) {
      if (report.what === 'missed' || report.what === 'given-up') checkMiss(history, run, report);
    }
  }
}

/** The application has heard of a run that no body has completed, if a process was there to tell it. */
function checkReported(history: History, run: Run): void {
  const { options, timetable } = history.script;
  const last = run.attempts.at(-1);
  // Without `maxHold`, a body may take as long as it likes.
  if (options.maxHold === undefined && run.attempts.some(({ end }) => !end)) return;
  // The caller of `job.run` gets its error.
  if (last?.isByHand && (last.isRejected || last.end?.how !== 'killed')) return;
  const isWaiting = !last && history.isQueued(run);
  const hasBegun = last && !history.had(['data loss'], last.start - options.ttl);
  const isInStore = (isWaiting || hasBegun) && options.catchUp !== 0;
  // A process that starts looks at the latest due run, and at the one before.
  const latestStart = isInStore ? run.wall + 2 * timetable.interval : run.wall;
  const witness = history.members.find(
    (member) => member.isServing && member.latest.startWall < latestStart,
  );
  const isTold = run.reports.some(
    ({ what }) => what === 'error' || (what === 'held' && !isInStore),
  );
  const details = `${named(run)}, although ${witness?.process.name} is still running`;
  const invariant = isWaiting
    ? 'a run that waits for its group is done or reported'
    : 'a run is completed or reported';
  must(isTold || !witness, invariant, details);
}

/** If the fleet was calm for long enough before the next run, a server that may begin the run has done so. */
function checkTakeover(history: History, run: Run): void {
  const { options, timetable } = history.script;
  if (options.wait !== undefined) return;
  // The leases of a dead process and a reservation expire, a retry backs off, and the next server pauses.
  const pause = retryPause(history, run.attempts.at(-1)?.number ?? 0);
  const needed = 4 * options.ttl + pause + 3_500 + history.skew;
  const from = history.calmAfter(run, needed);
  const to = from + needed;
  if (to > run.due + timetable.interval) return;
  const able = history.generations.find(
    (each) =>
      each.start <= from &&
      servedUntil(each) > to &&
      mayBegin(history, run, each, to) &&
      !mayHaveLeft(history, run, each),
  )?.member;
  must(!able, 'an unfinished run is taken over', `${named(run)}, not by ${able?.process.name}`);
}

/** Whether the process certainly had the right to begin another attempt at the time `at`. */
function mayBegin(
  history: History,
  run: Run,
  { member, startWall }: Generation,
  at: number,
): boolean {
  const { attempts, catchUp, maxHold = Infinity } = history.script.options;
  const last = run.attempts.at(-1);
  const isNew = startWall >= run.wall;
  if (attempts === undefined && history.counted(run) >= 20) return false;
  if (attempts === undefined && hasReported(run, member, 'failed')) return false;
  if (attempts === undefined && !isNew) return !mayHaveThreeDeaths(history, run, at);
  if (isNew && ((!last && !history.isQueued(run)) || catchUp === 0)) return false;
  // The store may not know how the attempts have ended.
  const since = run.due - history.skew;
  if (history.had([...outages, 'data loss'], since, at)) return false;
  if (attempts !== undefined) return history.counted(run) < attempts;
  // `maxHold` counts from a moment before the body begins.
  const wasInterrupted =
    last?.end && last.end.how !== 'threw' && last.end.at - last.start < maxHold - 100;
  return Boolean(wasInterrupted) && !mayHaveThreeDeaths(history, run, at);
}

/** The store may know of attempts whose body never began, and may not know how others have ended. */
function mayHaveThreeDeaths(history: History, run: Run, at: number): boolean {
  const since = run.due - history.skew;
  const counted = history.counted(run);
  if (history.had([...outages, 'data loss', 'set clock'], since, at)) return counted >= 3;
  const ended = run.attempts.filter(({ end }) => end && end.how !== 'killed');
  const lost = run.reports.filter(({ what }) => what === 'lost');
  return counted - ended.length + lost.length >= 3;
}

function checkGivenUp(history: History, run: Run): void {
  const last = run.attempts.at(-1);
  if (!last?.member.isServing || last.number !== history.script.options.attempts) return;
  if (last.end?.how !== 'threw' || last.isByHand) return;
  must(
    hasReported(run, last.member, 'given-up'),
    'a run without attempts left is given up',
    named(run),
  );
}

function checkMiss(history: History, run: Run, report: Report): void {
  if (run.attempts.length === 0) checkMissExisted(history, run);
  const success = run.attempts.find(({ end }) => end?.how === 'succeeded');
  if (!success?.end) return;
  const { options } = history.script;
  const { timeout } = history.script.store;
  const recordedAt = history.writtenAt(periodLock(run.job, run.period));
  // A process that catches a run up counts its `wait` from its own start.
  const isCaughtUp =
    Boolean(options.catchUp) &&
    options.wait !== undefined &&
    success.generation.start > report.at - timeout;
  // A job that has just been scheduled does not wait for servers whose clocks are a little behind.
  const isNew = report.member.generations.some(
    ({ start }) => start <= report.at && report.at < start + 1_000,
  );
  const isExcused =
    isCaughtUp ||
    success.isByHand ||
    success.end.wasLost ||
    history.had(
      ['data loss'],
      run.due - history.skew - options.ttl,
      Math.max(report.at, success.start),
    ) ||
    history.had(outages, report.at - 2 * timeout, report.at, report.member) ||
    recordedAt > success.end.at + options.ttl ||
    (success.start > report.at - timeout && history.skew > (isNew ? 0 : 1_000));
  const details = `${named(run)} by ${report.member.process.name}`;
  must(isExcused, 'a run that succeeded is not reported as missed', details);
}

/** The first run of a fleet that nothing has disturbed begins without the pause of a takeover. */
function checkPause(history: History, run: Run): void {
  const { clocks, options, steps } = history.script;
  const isDisturbed = history.faults.some(
    ({ from }) => from <= run.due + options.ttl + history.skew,
  );
  // With `catchUp`, the fleet is busy with the run before.
  if (run.due !== firstDue || isDisturbed || options.catchUp || options.concurrency) return;
  // A server whose clock is behind may be checking the lock for the previous run.
  if (Math.max(...clocks) - Math.min(...clocks) > 1_000) return;
  // Two servers may split the remaining votes of a quorum. A third is then refused, and may win the lock as a standby.
  const lacksMember = steps.some(({ action }) => 'store' in action);
  if (lacksMember && history.members.length > 2) return;
  const start = run.attempts[0]?.start ?? Infinity;
  const isPunctual = start < run.due - Math.max(...clocks) + options.ttl;
  must(isPunctual, 'a punctual run gets no pause, even behind a backlog', named(run));
}
