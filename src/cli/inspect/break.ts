/**
 * `dlock --break`: puts a token that no process has in the place of the holder's. The holder's next renewal is refused,
 * and its signal aborts. If it cannot reach the store, its lease expires first by its own clock. Either way, that
 * happens before the lock is free, since the expiry stays as it was.
 */
import { partsOf } from '../../base/names.js';
import { shown } from '../../base/shown.js';
import { within } from '../../base/time-limit.js';
import type { LockStore } from '../../index.js';
import {
  brokenToken,
  type Holder,
  hashOf,
  type Inspector,
  type LockStatus,
} from '../../stores/shared/inspect.js';
import { exitCodes } from '../exit-status.js';
import { spanOf } from '../output/duration.js';
import type { Messages } from '../output/messages.js';
import type { Inspection } from './arguments.js';
import { answerTime, isBroken, isDone, type Survey } from './survey.js';

interface Tools {
  readonly store: LockStore;
  readonly inspector: Inspector;
  readonly survey: Survey;
  readonly messages: Messages;
}

/** Resolves to the exit code. */
export async function breakLock(
  tools: Tools,
  { name, period, isForced }: Inspection & { action: 'break' },
): Promise<number> {
  const { survey, messages } = tools;
  const lock = await survey.lock(name);
  const periods = (await survey.periods(name, period)).filter(
    ({ holders }) => !holders.every(isDone),
  );
  // The periods that run must be those of the holder that was seen, or of one that has lost the lock.
  const isNew = ({ token }: Holder) => !lock.holders.some((holder) => holder.token === token);
  const hasSuccessor = periods.length > 0 && (await survey.lock(name)).holders.some(isNew);
  const isHeld = lock.holders.length > 0;
  if (hasSuccessor || (isHeld && !(await take(tools, lock, isForced)))) {
    messages.write(
      'error',
      `${shown(name)} was released or has changed hands meanwhile; nothing was changed`,
    );
    return exitCodes.held;
  }
  if (!isHeld) messages.write('info', `${shown(name)} is not held`);
  for (const each of periods) await take(tools, each, isForced);
  if (isForced && (isHeld || periods.length > 0)) {
    messages.write(
      'error',
      'warning: a holder that is alive keeps working until its next renewal, beside the next holder',
    );
  }
  return exitCodes.success;
}

/** Resolves to false if none of the holders has the lock any more. */
async function take(
  { store, inspector, survey, messages }: Tools,
  { name, holders }: LockStatus,
  isForced: boolean,
): Promise<boolean> {
  const { lock, period } = partsOf(name);
  const what = period === undefined ? shown(lock) : `the period ${shown(period)}`;
  let isTaken = false;
  for (const holder of holders) {
    const token = tokenInPlaceOf(holder);
    const isOurs =
      isBroken(holder) ||
      (await within(answerTime, 'no answer', inspector.replace(name, holder, token)));
    if (!isOurs) continue;
    isTaken = true;
    if (isForced) await within(answerTime, 'no answer', store.release(name, token));
    // A renewal may have come between the first reading and the break.
    const left = isForced
      ? undefined
      : (await survey.lock(name)).holders.find((each) => each.token === token);
    const done = isBroken(holder)
      ? `${what} was broken before`
      : `took ${what} from ${holder.owner ?? 'an unknown holder'}`;
    messages.write('info', `${done}; ${outlookOf(left)}`);
  }
  return isTaken;
}

function tokenInPlaceOf(holder: Holder): string {
  if (isBroken(holder)) return holder.token;
  return holder.isShared ? `${brokenToken}-${hashOf(holder).slice(0, 16)}` : brokenToken;
}

function outlookOf(left: Holder | undefined): string {
  if (!left) return 'it is free now';
  if (left.expiresIn === undefined) return 'the store tells no expiry, so it may need --force';
  return `it is free in ${spanOf(left.expiresIn)}, when that lease has expired`;
}
