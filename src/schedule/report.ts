/** Gives an error of a schedule to the application. */
import { DlockError, reasonOf } from '../base/errors/errors.js';
import { warn } from '../base/errors/warnings.js';
import { jobNamed, type Plan } from './plan.js';

/** Names a run in a message. */
export function runNamed(name: string, period: string): string {
  return `run ${period} of ${jobNamed(name)}`;
}

/**
 * Calls `onError`, or warns if the job has none. Never rejects: if `onError` fails, both errors become a warning.
 *
 * @param outlook says whether and when a retry follows. Only the default warning has it, since `onError` gets the
 * body's error unchanged.
 */
export async function reportError(
  { name, onError }: Plan,
  error: unknown,
  period?: string,
  outlook?: string,
): Promise<void> {
  const warnOf = (addition: string) => {
    const isOurs = error instanceof DlockError && error.lock === name;
    const subject = period === undefined ? jobNamed(name) : runNamed(name, period);
    const message = isOurs ? error.message : `The ${subject} failed: ${reasonOf(error)}`;
    warn(message + addition + (isOurs ? '' : framesOf(error)), 'DLOCK_SCHEDULE', error);
  };
  try {
    if (onError) await onError(error, { name, period });
    else warnOf(outlook ? `; ${outlook}` : '');
  } catch (failure) {
    warnOf(`; onError failed, too: ${reasonOf(failure)}`);
  }
}

/** Where the job threw the error. The stack of the warning itself shows only Dlock. */
function framesOf(error: unknown): string {
  try {
    return `${Object(error).stack}`.match(/\n +at .*/g)?.join('') ?? '';
  } catch {
    return ''; // a getter has thrown
  }
}
