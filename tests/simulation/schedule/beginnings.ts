/** Checks whether a body may begin. Each exception here is one that the manual lists. */
import { must } from '../invariants.js';
import { checkCatchUp } from './catch-up.js';
import {
  type Attempt,
  cutOffs,
  type History,
  hasReported,
  named,
  outages,
  retryPause,
} from './history.js';

/** A first attempt within this many milliseconds of the due time gets no pause. */
const punctual = 1_000;

/** @param attempt not yet part of the history. */
export function checkBeginning(history: History, attempt: Attempt): void {
  const { member, generation, run, start } = attempt;
  const about = `${named(run)} on ${member.process.name}`;
  checkOverlaps(history, attempt, about);
  for (const earlier of run.attempts) {
    if (earlier.end?.how !== 'succeeded') continue;
    must(mayBeUnrecorded(history, earlier), 'a run that has succeeded does not begin again', about);
  }
  const isDue = member.process.wall() >= run.wall || member.clockSteps > 0;
  must(isDue || attempt.isByHand, 'a run does not begin before it is due', about);
  // With `wait`, an attempt that the store has just counted still begins.
  const { at = Infinity, wait = 0 } = generation.stopped ?? {};
  const isCounted =
    wait > 0 && (start <= at + history.script.store.timeout || history.had(['stall'], at));
  must(start <= at || isCounted, 'a stopped job begins nothing', about);
  checkCount(history, attempt, about);
  if (attempt.isByHand) return;
  checkDeaths(history, attempt, about);
  checkRetryDelay(history, attempt, about);
  // A reload within a second of the due time hands the run on.
  const isHandedOn = member.generations
    .slice(1)
    .some(({ startWall }) => Math.abs(startWall - run.wall) <= punctual);
  if (generation.startWall >= run.wall && !isHandedOn) checkResumption(history, attempt, about);
}

function checkOverlaps(history: History, attempt: Attempt, about: string): void {
  const { ttl, concurrency } = history.script.options;
  // `job.run` never pauses.
  const isExcused = () =>
    attempt.isByHand
      ? history.had(['data loss'], attempt.start - ttl)
      : wasPunctualAfterLoss(history, attempt);
  const others = [...history.running].filter((other) => other.isAtWork());
  for (const other of others.filter(({ run }) => run.job === attempt.run.job)) {
    const details = `${about} beside ${named(other.run)} on ${other.member.process.name}`;
    must(isExcused(), 'a job runs one body at a time', details);
  }
  const hasRoom = others.length < (concurrency?.limit ?? Infinity);
  must(hasRoom || isExcused(), 'a group runs at most `limit` bodies at a time', about);
}

/**
 * Whether the store has lost its data before this server's punctual second was over. That second begins at the due time,
 * or when the server has finished the previous run. A backlog does not make it longer.
 */
function wasPunctualAfterLoss(history: History, { member, run, start }: Attempt): boolean {
  const ownReports = history.runs
    .flatMap(({ job, reports }) => (job === run.job ? reports : []))
    .filter((report) => report.member === member && report.what === 'ran');
  const dueHere = start - (member.process.wall() - run.wall);
  const freeAt = Math.max(dueHere, ...ownReports.map(({ at }) => at));
  const until = history.had(['set clock'], 0, start, member) ? start : freeAt + punctual;
  return history.had(['data loss'], start - history.script.options.ttl, until);
}

/** Whether the store may not know of a success. An outage of the store itself is no excuse: all servers wait for it. */
function mayBeUnrecorded(
  history: History,
  { member, generation, run, start, end, isRejected }: Attempt,
): boolean {
  // `job.run` leaves a record that has failed to its caller.
  if (isRejected) return true;
  const { options, store } = history.script;
  if (history.had(['data loss'], start - options.ttl)) return true;
  // Without its lease, a body can finish just as another server begins.
  if (end?.wasLost && !hasReported(run, member, 'ran', start)) return true;
  // If the record has failed, an error follows.
  if (run.reports.findLast((each) => each.member === member)?.what === 'ran') return false;
  const at = end?.at ?? start;
  if (history.had(['kill', ...cutOffs], at, Infinity, member)) return true;
  // A server stops recording when it is stopped, or its clock says that the next run is overdue.
  const mayStop = generation.stopped !== undefined || member.clockSteps > 0;
  return (
    mayStop && history.had(['restart', 'freeze', ...cutOffs], at - store.timeout, Infinity, member)
  );
}

function checkCount(
  history: History,
  { member, generation, run, number, start, isByHand }: Attempt,
  about: string,
): void {
  const { attempts, ttl } = history.script.options;
  // An attempt may begin a little after the store has forgotten its record.
  const counted = run.attempts.filter(
    (each) => !history.had(['data loss'], each.start - ttl, start),
  );
  const isAllowed = Math.max(counted.length + 1, number) <= (attempts ?? Infinity);
  must(isAllowed || isByHand, 'a run begins at most `attempts` times', about);
  must(number > (counted.at(-1)?.number ?? 0), 'each attempt has a higher number', about);
  const isEndless = attempts === undefined && Math.max(counted.length + 1, number) > 20;
  must(!isEndless || isByHand, 'without `attempts`, a run begins at most 20 times', about);
  const own = run.attempts.find((each) => each.generation === generation);
  const mayRepeat =
    attempts !== undefined || !own || !hasReported(run, member, 'failed', own.start);
  must(
    mayRepeat || isByHand,
    'without `attempts`, a server does not repeat its own failure',
    about,
  );
}

function checkDeaths(history: History, { run }: Attempt, about: string): void {
  const { attempts, ttl, maxHold = Infinity } = history.script.options;
  if (attempts !== undefined || history.had(['data loss'], run.due - history.skew - ttl)) return;
  // The store counts an attempt that has exceeded `maxHold` as failed, even if its process dies later.
  const killed = run.attempts.filter(
    ({ start, end }) => end?.how === 'killed' && end.at - start < maxHold - 100,
  );
  const deaths = killed.length + run.reports.filter(({ what }) => what === 'lost').length;
  must(deaths < 3, 'without `attempts`, three deaths end a run', `${about}, after ${deaths}`);
}

function checkRetryDelay(history: History, { run, number, start }: Attempt, about: string): void {
  const last = run.attempts.at(-1);
  if (last?.number !== number - 1 || last.end?.how !== 'threw' || last.signal?.aborted) return;
  // The failure may be unknown to the store.
  if (history.had([...outages, 'kill', 'set clock'], last.start - 1_000)) return;
  // After a loss of data, two attempts can have the same number.
  if (history.had(['data loss'], run.due - history.skew)) return;
  if (last.end.at - last.start > (history.script.options.maxHold ?? Infinity) - 100) return;
  const isLate = start - last.end.at >= retryPause(history, last.number) - 1;
  must(isLate, 'a retry waits for `retryDelay`, which doubles', about);
}

/** For a job that was scheduled after the run was due. */
function checkResumption(history: History, attempt: Attempt, about: string): void {
  const { generation, run, number } = attempt;
  const { attempts, catchUp, concurrency } = history.script.options;
  if (catchUp && generation.startWall - run.wall <= catchUp) return;
  const invariant = 'a process that starts resumes only what its options allow';
  must(catchUp !== 0, invariant, `${about}, although catchUp is 0`);
  const hasBegun = number > 1 || run.attempts.length > 0;
  const dueUntil = run.wall + Math.max(catchUp ?? 0, punctual);
  const mayHaveWaited =
    concurrency && history.generations.some((each) => each.startWall < dueUntil);
  if (!hasBegun && !mayHaveWaited) checkCatchUp(history, attempt, about);
  // A failure or a death may be unknown to the store.
  if (attempts !== undefined || history.had([...outages, 'data loss'], run.due - history.skew))
    return;
  const last = run.attempts.at(-1);
  const hasFailed =
    last?.number === number - 1 &&
    !last.isByHand &&
    hasReported(run, last.member, 'failed', last.start);
  must(!hasFailed, invariant, `${about}, whose last attempt has failed`);
}
