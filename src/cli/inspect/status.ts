/** `dlock --status`: the locks and their holders, as tables or as JSON. */
import { partsOf } from '../../base/arguments/names.js';
import type { LockStore } from '../../index.js';
import type { Holder, LockStatus } from '../../stores/shared/inspect.js';
import { spanOf } from '../output/duration.js';
import { jsonOf } from '../output/print.js';
import { tableOf } from '../output/table.js';
import type { Inspection } from './arguments.js';
import { type Job, readJob } from './job.js';
import {
  aboutForeignKey,
  aboutTransaction,
  isBroken,
  isInUse,
  periodStateOf,
  type Survey,
} from './survey.js';

/** Resolves to the text for stdout. */
export async function status(
  survey: Survey,
  store: Pick<LockStore, 'maxTtl'>,
  { name, period, isJson }: Inspection & { action: 'status' },
): Promise<string> {
  const { locks, periods, job } =
    name === undefined
      ? { locks: await survey.locks(), periods: [], job: null }
      : await readOne(survey, store, name, period);
  if (locks.length === 0) survey.noteWithLocation('found no held lock');
  if (isJson) {
    const { isComplete: complete, notes } = survey;
    return jsonOf({ locks: locks.map(lockOf), periods, job, complete, notes });
  }
  const periodRows = periods.map((each) => [each.period, each.state, timeOf(each.expiresIn)]);
  const tables = [
    [['LOCK', 'HOLDER', 'HELD FOR', 'EXPIRES IN', 'WAITING'], ...locks.flatMap(lockRowsOf)],
    periods.length > 0 && [['PERIOD', 'STATE', 'EXPIRES IN'], ...periodRows],
    job && [['LAST SUCCESS', 'LAST FAILURE', 'LATEST RUN', 'ATTEMPTS', 'STATE'], jobRowOf(job)],
  ];
  return tables.flatMap((rows) => (rows ? [tableOf(rows)] : [])).join('\n');
}

async function readOne(
  survey: Survey,
  store: Pick<LockStore, 'maxTtl'>,
  name: string,
  period: string | undefined,
) {
  const lock = await survey.lock(name);
  if (lock.isForeign) survey.note(aboutForeignKey(name));
  const found = await survey.periods(name, period);
  const transactions = await survey.transactions(name, period);
  for (const each of transactions) survey.note(aboutTransaction(each));
  const periods = found.periods.map(periodOf);
  const running = periods.filter(({ state }) => state === 'running');
  const candidates = running.map((each) => each.period).reverse();
  if (found.latestBegun !== undefined) candidates.push(found.latestBegun);
  const job = await readJob(survey, store, name, period === undefined ? candidates : [period]);
  const isKnown = job || lock.isForeign || transactions.length > 0;
  if (!isKnown && ![lock, ...found.periods].some(isInUse)) survey.noteWithLocation('found nothing');
  return { locks: [lock], periods, job };
}

function jobRowOf({ lastSuccessAgo, lastFailureAgo, run }: Job): string[] {
  const ago = (ms: number | null) => (ms === null ? '-' : `${spanOf(ms)} ago`);
  const latest = run ? [run.period, `${run.attempts}`, run.state] : ['-', '-', '-'];
  return [ago(lastSuccessAgo), ago(lastFailureAgo), ...latest];
}

/** The table rows of a lock: one for each holder, or a single row if it has no holder. */
function lockRowsOf({ name, holders, waiting }: LockStatus): string[][] {
  const waiters = `${waiting ?? '-'}`;
  if (holders.length === 0) return [[name, 'none', '-', '-', waiters]];
  return holders.map((holder) => {
    const owner = isBroken(holder) ? 'none (broken)' : (holder.owner ?? 'unknown');
    return [name, owner, timeOf(holder.heldFor), timeOf(holder.expiresIn), waiters];
  });
}

function timeOf(ms: number | null | undefined): string {
  return typeof ms === 'number' ? spanOf(ms) : '-';
}

function lockOf({ name, isNameInexact, holders, waiting }: LockStatus) {
  return {
    name,
    exactName: !isNameInexact,
    holders: holders.map(holderOf),
    waiting: waiting ?? null,
  };
}

function holderOf(holder: Holder) {
  const { token, owner, isShared, fence, heldFor, expiresIn } = holder;
  return {
    owner: owner ?? null,
    // Shows the first 8 characters, as events do, and only of a token of Dlock's length. Another library's token may be
    // short, and MySQL has only a hash.
    token: token.length === 32 ? token.slice(0, 8) : null,
    fence: fence ?? null,
    shared: isShared,
    broken: isBroken(holder),
    heldFor: wholeOf(heldFor),
    expiresIn: wholeOf(expiresIn),
  };
}

function periodOf(status: LockStatus) {
  const { name, holders } = status;
  const expiresIn = wholeOf(holders[0]?.expiresIn);
  return { period: partsOf(name).period ?? name, state: periodStateOf(status), expiresIn };
}

function wholeOf(ms: number | undefined): number | null {
  return ms === undefined ? null : Math.round(ms);
}
