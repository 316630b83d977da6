/** Tells the application how the runs of a schedule have ended. */
import { DlockError, reasonOf } from '../base/errors.js';
import { type DlockEvents, publish } from '../base/events.js';
import { lockNamed, periodLock } from '../base/names.js';
import { warn } from '../base/warnings.js';
import type { Plan } from './plan.js';
import type { Slot } from './timetable.js';

export type RunOutcome = DlockEvents['scheduled-run']['outcome'];

export function report(plan: Plan, { period }: Slot, outcome: RunOutcome, error?: unknown): void {
  publish('scheduled-run', { name: periodLock(plan.name, period) }, () => ({ outcome, error }));
  // A body may throw undefined.
  if (outcome === 'failed' || error !== undefined) void reportError(plan, error, period);
}

export function missed({ name }: Plan, { period }: Slot, why: string, cause?: unknown): DlockError {
  const message = `This server missed the run of ${lockNamed(name, period)}: ${why}`;
  return new DlockError('ERR_DLOCK_RUN_MISSED', message, { lock: name, cause });
}

/** Never rejects: if `onError` fails, both errors become a warning. */
export async function reportError(
  { name, onError }: Plan,
  error: unknown,
  period?: string,
): Promise<void> {
  const isOurs = error instanceof DlockError && error.lock === name;
  const message = isOurs
    ? error.message
    : `The run of ${lockNamed(name, period)} failed: ${reasonOf(error)}`;
  try {
    if (onError) await onError(error, { name, period });
    else warn(message, 'DLOCK_SCHEDULE');
  } catch (failure) {
    warn(`${message}; onError failed, too: ${reasonOf(failure)}`, 'DLOCK_SCHEDULE');
  }
}
