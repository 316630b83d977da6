/** `dlock --status`: the locks and their holders, as tables or as JSON. */
import { partsOf } from '../../base/names.js';
import type { Holder, LockStatus } from '../../stores/shared/inspect.js';
import { spanOf } from '../output/duration.js';
import { tableOf } from '../output/table.js';
import type { Inspection } from './arguments.js';
import { isBroken, isDone, type Survey } from './survey.js';

/** Resolves to the text for stdout. */
export async function status(
  survey: Survey,
  { name, period, isJson }: Inspection & { action: 'status' },
): Promise<string> {
  const locks = name === undefined ? await survey.locks() : [await survey.lock(name)];
  const periods = name === undefined ? [] : await survey.periods(name, period);
  if (isJson) {
    const { isComplete: complete, notes } = survey;
    return jsonOf({ locks: locks.map(lockOf), periods: periods.map(periodOf), complete, notes });
  }
  const lockRows = [
    ['LOCK', 'HOLDER', 'HELD FOR', 'EXPIRES IN', 'WAITING'],
    ...locks.flatMap(rowsOf),
  ];
  if (periods.length === 0) return tableOf(lockRows);
  const periodRows = periods
    .map(periodOf)
    .map(({ period, state, expiresIn }) => [period, state, timeOf(expiresIn)]);
  return `${tableOf(lockRows)}\n${tableOf([['PERIOD', 'STATE', 'EXPIRES IN'], ...periodRows])}`;
}

/** One for each holder. */
function rowsOf({ name, holders, waiting }: LockStatus): string[][] {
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
    // As in events. Another library's token may be short, and MySQL has only a hash.
    token: token.length === 32 ? token.slice(0, 8) : null,
    fence: fence ?? null,
    shared: isShared,
    broken: isBroken(holder),
    heldFor: wholeOf(heldFor),
    expiresIn: wholeOf(expiresIn),
  };
}

function periodOf({ name, holders: [holder] }: LockStatus) {
  const state = !holder
    ? 'not done'
    : isDone(holder)
      ? 'done'
      : isBroken(holder)
        ? 'broken'
        : 'running';
  return { period: partsOf(name).period ?? name, state, expiresIn: wholeOf(holder?.expiresIn) };
}

function wholeOf(ms: number | undefined): number | null {
  return ms === undefined ? null : Math.round(ms);
}

/** JSON itself escapes only the control characters of ASCII. */
function jsonOf(value: object): string {
  const escaped = (unit: string) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`;
  return `${JSON.stringify(value).replace(/[^ -~]/g, escaped)}\n`;
}
