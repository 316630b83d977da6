/** Records the last success or the last failure of `dlock --once`, in the same way as `schedule` does. */

import { defaults } from '../base/arguments/defaults.js';
import { reasonOf } from '../base/errors/errors.js';
import { textWithoutSecrets } from '../base/errors/hidden-secrets.js';
import { within } from '../base/time/time-limit.js';
import { doneToken } from '../base/token-format.js';
import type { LockStore } from '../index.js';
import { historyLife, lastRecord } from '../schedule/format.js';
import type { RunContext } from './locked-command.js';

/**
 * How long dlock waits for the store to take the record, in milliseconds. The first try gets a whole timeout, after which
 * the store leaves a silent connection. Once dlock is told to end, it no longer waits for the first try.
 */
const limits = { first: defaults.timeout, last: 2_000 };

/** Never rejects: the record is only for `--status`, and must not change the exit code. */
export async function addToHistory(
  store: LockStore,
  what: 'success' | 'failure',
  { settings, signals, reporter }: RunContext,
): Promise<void> {
  const request = [lastRecord(settings.name, what), doneToken, historyLife(store)] as const;
  const write = async () => (await store.extend(...request)) || store.acquire(...request);
  const writeLast = () => within(limits.last, 'no answer', write());
  const stopped = () => signals.nextStop().then((signal) => Promise.reject(signal));
  const writeTwice = () =>
    Promise.race([within(limits.first, 'no answer', write()), stopped()]).catch(writeLast);
  await (signals.isStopped ? writeLast() : writeTwice()).catch((error) => {
    const reason = textWithoutSecrets(reasonOf(error));
    reporter.tell('info', `this ${what} could not be recorded for --status (${reason})`);
  });
}
