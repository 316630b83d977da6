/**
 * `dlock --break`: replaces the holder's token by a token that no process has. The holder's next renewal is refused,
 * and its signal aborts. If it cannot reach the store, its lease expires first by its own clock. Either way, that
 * happens before the lock is free, since the expiry stays as it was.
 */

import { randomBytes } from 'node:crypto';
import { partsOf, periodLock } from '../../base/arguments/names.js';
import { reasonOf } from '../../base/errors/errors.js';
import { shown } from '../../base/errors/shown.js';
import { within } from '../../base/time/time-limit.js';
import { brokenToken } from '../../base/token-format.js';
import type { LockStore } from '../../index.js';
import {
  answerTime,
  type Holder,
  hashOf,
  type Inspector,
  type LockStatus,
} from '../../stores/shared/inspect.js';
import { exitCodes } from '../exit-status.js';
import { spanOf } from '../output/duration.js';
import type { Messages } from '../output/messages.js';
import type { Inspection } from './arguments.js';
import {
  aboutForeignKey,
  aboutTransaction,
  isBroken,
  isDone,
  periodStateOf,
  type Survey,
} from './survey.js';

interface Tools {
  readonly store: LockStore;
  readonly inspector: Inspector;
  readonly survey: Survey;
  readonly messages: Messages;
}

type Request = Inspection & { action: 'break' };

/** A holder that has lost its lock by this or an earlier break, and the token that has replaced it. */
type Taken = Holder & { readonly replacement: string };

/** By how many milliseconds the age of a lease may be wrong: the members of a quorum grant it at different times. */
const ageTolerance = 500;

/** Takes the lock and its running periods from their holders. Resolves to the exit code. */
export async function breakLock(tools: Tools, request: Request): Promise<number> {
  const { survey, messages } = tools;
  const { name, period, isForced } = request;
  const refuse = (why: string) => {
    messages.write('error', `${why}; nothing was changed`);
    return exitCodes.held;
  };
  const { lock, named } = await readLock(survey, request);
  if (lock.isForeign) return refuse(aboutForeignKey(name));
  const holders = lock.holders.filter(
    (each) => !named || isBroken(each) || mayBeRunnerOf(each, named),
  );
  const taken = await take(tools, name, holders, isForced);
  if (holders.length > 0 && taken.length === 0)
    return refuse(`${shown(name)} was released or has changed hands meanwhile`);
  const isSpared = holders.length < lock.holders.length;
  if (lock.holders.length === 0) messages.write('info', `${shown(name)} is not held`);
  else if (isSpared) {
    const spared = `${shown(name)} is held, but not by a run of the period ${shown(period)}`;
    messages.write('error', `${spared}; to take the lock from that holder, leave out --once`);
  }

  // Finding the periods may take long, so the lock is taken first. But --force frees the lock last, since the next
  // holder must find the periods free.
  if (!isForced) await conclude(tools, name, taken, isForced);
  const periods = await breakPeriods(tools, request, named, taken).finally(
    () => isForced && conclude(tools, name, taken, isForced),
  );
  const hasTaken = taken.length > 0 || periods.hasTaken;
  if (lock.holders.length === 0 && !hasTaken && !periods.isBlocked)
    survey.noteWithLocation('found nothing to break');
  if (isForced && hasTaken) {
    messages.write(
      'error',
      'warning: a holder that is alive keeps working until its next renewal, beside the next holder',
    );
  }
  return periods.isBlocked || (isSpared && !hasTaken) ? exitCodes.held : exitCodes.success;
}

/**
 * Reads the lock, and the period of `--once` before and after it. A run that has ended in between is left out, since
 * the lock may then have been read with its next holder.
 */
async function readLock(
  survey: Survey,
  { name, period }: Request,
): Promise<{ lock: LockStatus; named?: LockStatus }> {
  if (period === undefined) return { lock: await survey.lock(name) };
  const before = await survey.lock(periodLock(name, period));
  const lock = await survey.lock(name);
  const after = (await survey.lock(before.name)).holders.map(({ token }) => token);
  const holders = before.holders.filter(({ token }) => after.includes(token));
  return { lock, named: { ...before, holders } };
}

/**
 * Whether a holder of the lock may be the runner of the period. A runner takes the lock first, so a holder that is
 * younger than the lease on the period is another process. A store without fences knows the age of a lease only from
 * its first renewal on. The period must have been read before the lock.
 */
function mayBeRunnerOf(holder: Holder, period: LockStatus): boolean {
  if (periodStateOf(period) !== 'running') return false;
  return period.holders.some(({ heldFor = 0 }) => heldFor <= (holder.heldFor ?? 0) + ageTolerance);
}

/** Breaks the period of `--once`. Without that option, breaks all running periods that no new holder may be running. */
async function breakPeriods(
  tools: Tools,
  { name, period, isForced }: Request,
  named: LockStatus | undefined,
  ofLock: readonly Taken[],
): Promise<{ hasTaken: boolean; isBlocked: boolean }> {
  const { store, survey, messages } = tools;
  const periods = named ? [named] : await abandonedPeriods(tools, name, ofLock);
  const transactions = await survey.transactions(name, period);
  for (const each of transactions) messages.write('error', aboutTransaction(each));
  let hasTaken = false;
  for (const { name, holders } of periods) {
    if (transactions.some((each) => each.name === name)) continue;
    const running = holders.filter((each) => !isDone(each));
    const taken = await take(tools, name, running, isForced).catch((cause) => {
      // MongoDB does not show its transactions, and PostgreSQL does not show transactions with a savepoint.
      const hint = store.record ? '; an open transaction may be in the way' : '';
      throw new Error(`${described(name)} was not taken (${reasonOf(cause)})${hint}`);
    });
    await conclude(tools, name, taken, isForced);
    hasTaken ||= taken.length > 0;
  }
  return { hasTaken, isBlocked: transactions.length > 0 };
}

async function abandonedPeriods(
  { survey, messages }: Tools,
  name: string,
  taken: readonly Taken[],
): Promise<LockStatus[]> {
  messages.progress('looking for running periods; --once PERIOD saves this time');
  const { periods } = await survey.periods(name, undefined);
  messages.progress();
  const successors = (await survey.lock(name)).holders.filter(
    (each) => !isBroken(each) && !taken.some(({ replacement }) => hasToken(each, replacement)),
  );
  return periods.filter((period) => !successors.some((each) => mayBeRunnerOf(each, period)));
}

/** Replaces each holder's token. Resolves to the holders that have lost the lock by this or an earlier break. */
async function take(
  { inspector }: Tools,
  name: string,
  holders: readonly Holder[],
  isForced: boolean,
): Promise<Taken[]> {
  const taken: Taken[] = [];
  for (const holder of holders) {
    const replacement = replacementFor(holder, isForced);
    // The client may have sent the request twice, so a refusal does not show that nothing has changed.
    const replace = async () =>
      (await inspector.replace(name, holder, replacement)) ||
      (await inspector.read(name)).holders.some((each) => hasToken(each, replacement));
    if (replacement === holder.token || (await within(answerTime, 'no answer', replace())))
      taken.push({ ...holder, replacement });
  }
  return taken;
}

/** Frees the lock if the break is forced, and says when it is free. */
async function conclude(
  { store, survey, messages }: Tools,
  name: string,
  taken: readonly Taken[],
  isForced: boolean,
): Promise<void> {
  if (taken.length === 0) return;
  // A quorum's release fails if it cannot tell whether the token had a majority, although it has removed the votes.
  const failures = new Map<string, unknown>();
  for (const token of new Set(isForced ? taken.map(({ replacement }) => replacement) : [])) {
    const released = within(answerTime, 'no answer', store.release(name, token));
    await released.catch((error) => failures.set(token, error));
  }
  // Read again, since a renewal may have come between the first reading and the break.
  const { holders } = await survey.lock(name);
  for (const holder of taken) {
    const left = holders.find((each) => hasToken(each, holder.replacement));
    if (left && failures.has(holder.replacement)) throw failures.get(holder.replacement);
    const done = isBroken(holder)
      ? `${described(name)} was broken before`
      : `took ${described(name)} from ${holder.owner ?? 'an unknown holder'}`;
    messages.write('info', `${done}; ${outlookOf(left)}`);
  }
}

function described(name: string): string {
  const { lock, period } = partsOf(name);
  return period === undefined ? shown(lock) : `the period ${shown(period)}`;
}

/**
 * The bare `brokenToken` is never released, since a late release would free a later break. So a forced break gives the
 * lock a token of its own, even if it was broken before. The holders of a shared lock need different tokens anyway.
 */
function replacementFor(holder: Holder, isForced: boolean): string {
  if (isBroken(holder) && holder.token !== brokenToken) return holder.token;
  if (holder.isShared) return `${brokenToken}-${hashOf(holder).slice(0, 16)}`;
  return isForced ? `${brokenToken}-${randomBytes(8).toString('hex')}` : brokenToken;
}

function hasToken(holder: Holder, token: string): boolean {
  return hashOf(holder) === hashOf({ token });
}

function outlookOf(left: Holder | undefined): string {
  if (!left) return 'it is free now';
  if (left.expiresIn === undefined) return 'the store tells no expiry, so it may need --force';
  return `it is free in ${spanOf(left.expiresIn)}, when that lease has expired`;
}
