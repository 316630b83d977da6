/**
 * The journal of a worker: a file with one line of JSON for each event of its leases. Each line is written before the
 * worker does anything else.
 *
 * SIGKILL loses no written line, since the kernel has it once `writeSync` returns. At most the current line is
 * incomplete or missing. The order of writing makes up for that: a lease may look shorter than it was, but never longer
 * than the store kept it.
 *
 * - `granted` and `renewed` are written before any code can use the new deadline.
 * - `released` is written before the release is requested.
 * - A lease without an end counts until the deadline that it last reported.
 *
 * For the same reason, the time is always read before the lease. A process that is stopped in between then reports too
 * short a time, not too long a one.
 */
import { openSync, writeSync } from 'node:fs';

/**
 * `at` is by the common clock. `attempt` numbers the attempts of one worker. `limit` is how many may hold the lock at
 * once; null, as JSON writes Infinity, for any number.
 */
export type Entry = { readonly at: number; readonly attempt: number } & (
  | { readonly event: 'requested'; readonly lock: string; readonly limit: number | null }
  /** `until`: the deadline that the lease reports. `repeated`: an earlier request may already have got this shared lease. */
  | {
      readonly event: 'granted';
      readonly until: number;
      readonly fence?: number | undefined;
      readonly repeated?: boolean;
    }
  | { readonly event: 'renewed'; readonly until: number }
  /** The lease was still held at that time, and is now being released. */
  | { readonly event: 'released' }
  /** The signal of the lease has aborted. `seen`: the last time at which the lease was held. */
  | { readonly event: 'lost'; readonly seen: number }
  /** The attempt got no lease: the lock is held, the store failed, or the caller aborted. */
  | { readonly event: 'refused' | 'failed' | 'aborted' }
  /** A StoreError, which may come from background work. Then the attempt is 0. */
  | { readonly event: 'store-error'; readonly operation: string }
);

/**
 * CLOCK_MONOTONIC in milliseconds. On Linux, all processes of a machine share this clock, and leases measure time by
 * it.
 */
export function commonTime(): number {
  return Number(process.hrtime.bigint()) / 1e6;
}

export class Journal {
  readonly #file: number;

  constructor(path: string) {
    this.#file = openSync(path, 'ax');
  }

  write(entry: Entry): void {
    writeSync(this.#file, `${JSON.stringify(entry)}\n`);
  }
}

/** The entries of a journal, without an incomplete last line. */
export function* readJournal(text: string): Generator<Entry> {
  let start = 0;
  for (let end = text.indexOf('\n'); end >= 0; end = text.indexOf('\n', start)) {
    yield JSON.parse(text.slice(start, end));
    start = end + 1;
  }
}
