/** Reads what `schedule` has recorded about a job. `schedule/format.ts` describes the records. */
import { periodLock } from '../../base/arguments/names.js';
import type { LockStore } from '../../index.js';
import { type Ending, historyLife, lastRecord, readAttempts } from '../../schedule/format.js';
import { periodStateOf, type Survey } from './survey.js';

/**
 * A job's history, as `--json` prints it. Times are in milliseconds. A field is null if the store has no such record,
 * or cannot tell its age.
 */
export interface Job {
  readonly lastSuccessAgo: number | null;
  readonly lastFailureAgo: number | null;
  readonly run: Run | null;
}

interface Run {
  readonly period: string;
  /** How often the job's body has been started for this period. */
  readonly attempts: number;
  readonly state: 'done' | 'running' | Ending | 'interrupted';
}

/**
 * Resolves to the history of a job, or to null if the store has no record of the job.
 *
 * @param periods the candidates for `run`; the first with a recorded attempt is chosen. A held period may have no
 * attempt: an audit takes a period for a moment, and a runner takes the period before it records its attempt.
 */
export async function readJob(
  survey: Survey,
  store: Pick<LockStore, 'maxTtl'>,
  name: string,
  periods: readonly string[],
): Promise<Job | null> {
  const [success] = (await survey.lock(lastRecord(name, 'success'))).holders;
  const [failure] = (await survey.lock(lastRecord(name, 'failure'))).holders;
  let run: Run | null = null;
  for (const period of periods) run ??= await readRun(survey, name, period);
  if (!success && !failure && !run) return null;
  const ageOf = (expiresIn: number | undefined) =>
    expiresIn === undefined ? null : Math.max(0, Math.round(historyLife(store) - expiresIn));
  return {
    lastSuccessAgo: ageOf(success?.expiresIn),
    lastFailureAgo: ageOf(failure?.expiresIn),
    run,
  };
}

async function readRun(survey: Survey, name: string, period: string): Promise<Run | null> {
  const exists = async (record: string) => (await survey.lock(record)).holders.length > 0;
  const { count: attempts, last } = await readAttempts(name, period, exists);
  if (last === undefined) return null;
  const state = periodStateOf(await survey.lock(periodLock(name, period)));
  if (state === 'done') return { period, attempts, state };
  if (last !== 'unended') return { period, attempts, state: last };
  return { period, attempts, state: state === 'running' ? state : 'interrupted' };
}
