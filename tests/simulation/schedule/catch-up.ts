/** Checks what a new process does about a run that had not begun when it started. */
import { must } from '../invariants.js';
import {
  type Attempt,
  type Generation,
  type History,
  named,
  outages,
  type Run,
  servedUntil,
} from './history.js';
import { afterCalm, takeoverTime } from './progress.js';
import { firstDue } from './script.js';

const defaultCatchUp = 3_600_000;

/** For the first attempt of a run, by a job that was scheduled after the due time and has no `catchUp` that covers it. */
export function checkCatchUp(history: History, attempt: Attempt, about: string): void {
  const { generation, run, start } = attempt;
  const { options, store } = history.script;
  must(
    isCoveredByDefault(history, run, generation),
    'by default, a run is caught up only within an hour, and not with `attempts: 1`',
    about,
  );
  must(mayHaveExisted(history, run), 'a run from before the job existed is left alone', about);
  // The store tells the time of the last success only roughly, and only if it has heard of it.
  const isKnown = store.knowsLife && !history.had([...outages, 'data loss', 'kill'], 0, start);
  const success = successesOf(history, run).find(
    (at) => at > run.due + history.skew + store.step + 1_000 && at < start - options.ttl / 2,
  );
  must(!isKnown || success === undefined, 'a later success stands in for a catch-up', about);
}

/** For each run, at the end of the script. */
export function checkCaughtUp(history: History, run: Run): void {
  const { options, timetable } = history.script;
  if (options.catchUp === 0 || !isRegistered(history, run)) return;
  const began = history.recordedAt(run, 1, 'began');
  const end = run.due + timetable.interval - history.skew;
  for (const generation of history.generations) {
    // With an explicit `catchUp` that covers the run, the job counts as having been there at the due time.
    if (generation.startWall - run.wall < (options.catchUp ?? 0)) continue;
    const by = afterCalm(history, run, generation.start, takeoverTime(history, 0));
    if (began <= by || by >= Math.min(end, servedUntil(generation), history.world.now)) continue;
    const details = `${named(run)}, not by ${generation.member.process.name}`;
    const hasStandIn = successesOf(history, run).some(
      (at) => at > run.due - history.skew - 2 * options.ttl && at < by,
    );
    const isOwed =
      isCoveredByDefault(history, run, generation) && options.wait === undefined && !hasStandIn;
    must(!isOwed, 'a run that became due while no process was there is caught up', details);
    checkReported(history, run, generation, by);
  }
}

function checkReported(history: History, run: Run, generation: Generation, from: number): void {
  const by = afterCalm(history, run, from, takeoverTime(history, 0));
  const end = run.due + history.script.timetable.interval - history.skew;
  if (by >= Math.min(end, servedUntil(generation), history.world.now)) return;
  // While another server holds the lock or waits for its group, the report waits, too.
  if (history.counted(run) > 0 || history.script.options.concurrency) return;
  must(
    run.reports.some(({ what }) => what === 'missed'),
    'a run that became due while no process was there, and is not caught up, is reported',
    `${named(run)}, not by ${generation.member.process.name}`,
  );
}

/** For each run that has been reported as missed without having begun. */
export function checkMissExisted(history: History, run: Run): void {
  const isAskedFor = Boolean(history.script.options.catchUp);
  must(
    isAskedFor || mayHaveExisted(history, run),
    'a run from before the job existed is left alone',
    `${named(run)} is reported`,
  );
}

function isCoveredByDefault({ script }: History, run: Run, { startWall }: Generation): boolean {
  const { catchUp, attempts } = script.options;
  return catchUp === undefined && attempts !== 1 && startWall - run.wall <= defaultCatchUp;
}

/** A server whose clock is set back can take an older run for the latest, and the store can lose the marker of a run. */
function mayHaveExisted(history: History, run: Run): boolean {
  return run.due >= firstDue || history.had(['set clock', 'data loss'], 0);
}

/** Whether the store must know the job: a process had it for two calm seconds before the due time, and no data was lost. */
function isRegistered(history: History, run: Run): boolean {
  if (history.had(['data loss', 'set clock'], 0)) return false;
  const [first] = history.generations as [Generation];
  const by = 2_000;
  return first.startWall < run.wall && servedUntil(first) > by && !history.had(outages, 0, by);
}

/** When other runs of the job have succeeded. */
function successesOf(history: History, run: Run): number[] {
  return history.runs
    .flatMap((other) => (other.job === run.job && other !== run ? other.attempts : []))
    .flatMap(({ end }) => (end?.how === 'succeeded' ? end.at : []));
}
