/** Reads the locks that the user asks about, and notes what the store cannot tell. */
import { reasonOf } from '../../base/errors.js';
import { doneToken, periodLock, periodsOf } from '../../base/names.js';
import { within } from '../../base/time-limit.js';
import { redacted } from '../../open/redact.js';
import {
  brokenToken,
  type Holder,
  type Inspector,
  type LockStatus,
  pagesWithin,
} from '../../stores/shared/inspect.js';

/** How long one request may take, in milliseconds. */
export const answerTime = 10_000;
/** Where a list is cut. */
const mostLocks = 10_000;

export const isBroken = ({ token }: Holder) => token.startsWith(brokenToken);
export const isDone = ({ token }: Holder) => token === doneToken;

export class Survey {
  /** False if a list may lack entries. */
  isComplete = true;
  readonly #inspector: Inspector;
  readonly #secrets: readonly string[];
  readonly #notes = new Set<string>();

  constructor(inspector: Inspector, secrets: readonly string[]) {
    this.#secrets = secrets;
    this.#inspector = inspector;
  }

  get notes(): string[] {
    return [...(this.#inspector.notes ?? []), ...this.#notes].map((note) =>
      redacted(note, this.#secrets),
    );
  }

  lock(name: string): Promise<LockStatus> {
    return within(answerTime, 'no answer', this.#inspector.read(name));
  }

  async locks(): Promise<LockStatus[]> {
    // A store that has only hashes cannot leave out the periods itself.
    const locks = await this.#list('', ({ holders }) => !holders.some(isDone));
    if (locks.some(({ isNameInexact }) => isNameInexact)) {
      this.#notes.add(
        'the store has only a hash or a part of some names; dlock --status NAME finds any lock',
      );
    }
    return locks;
  }

  /** The periods of a lock that are done or running, or only the one that is named. */
  async periods(name: string, period: string | undefined): Promise<LockStatus[]> {
    if (period !== undefined) return [await this.lock(periodLock(name, period))];
    const missing = (why: string) => {
      this.isComplete = false;
      this.#notes.add(`${why}; --once PERIOD finds any period`);
    };
    const isPeriod = ({ holders, isNameInexact }: LockStatus) => {
      if (isNameInexact)
        missing('periods may be missing, since the store has only a hash or a part of some names');
      return !isNameInexact && holders.length > 0;
    };
    return this.#list(periodsOf(name), isPeriod).catch((error) => {
      missing(`the periods cannot be listed (${reasonOf(error)})`);
      return [];
    });
  }

  async #list(start: string, isWanted: (status: LockStatus) => boolean): Promise<LockStatus[]> {
    const found = new Map<string | LockStatus, LockStatus>();
    for await (const page of pagesWithin(answerTime, this.#inspector.list(start))) {
      // A scan may find a lock twice, but two locks may also have the same inexact name.
      for (const each of page.filter(isWanted))
        found.set(each.isNameInexact ? each : each.name, each);
      if (found.size <= mostLocks) continue;
      this.isComplete = false;
      this.#notes.add(
        `the list is cut after ${mostLocks} entries; name a lock or a period to see any other`,
      );
      break;
    }
    return [...found.values()].slice(0, mostLocks).sort((a, b) => (a.name < b.name ? -1 : 1));
  }
}
