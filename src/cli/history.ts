/** Records the last success or the last failure of `dlock --once`, in the same way as `schedule` does. */

import { reasonOf } from '../base/errors/errors.js';
import { textWithoutSecrets } from '../base/errors/hidden-secrets.js';
import { within } from '../base/time/time-limit.js';
import { doneToken } from '../base/token-format.js';
import type { LockStore } from '../index.js';
import { historyLife, lastRecord } from '../schedule/format.js';
import type { Reporter } from './output/reporter.js';

/** How long dlock waits for the store to take the record, in milliseconds. */
const limit = 2_000;

/** Never rejects: the record is only for `--status`, and must not change the exit code. */
export async function addToHistory(
  store: LockStore,
  name: string,
  what: 'success' | 'failure',
  reporter: Reporter,
): Promise<void> {
  const request = [lastRecord(name, what), doneToken, historyLife(store)] as const;
  const write = async () => (await store.extend(...request)) || store.acquire(...request);
  await within(limit, 'no answer', write()).catch((error) => {
    const reason = textWithoutSecrets(reasonOf(error));
    reporter.tell('info', `this ${what} could not be recorded for --status (${reason})`);
  });
}
