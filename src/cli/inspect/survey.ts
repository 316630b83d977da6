/** Reads the locks that the user asks about, and notes what the store cannot tell. */

import { partsOf, periodLock, periodsOf, recordLock } from '../../base/arguments/names.js';
import { reasonOf } from '../../base/errors/errors.js';
import { shown } from '../../base/errors/shown.js';
import { pause } from '../../base/time/clock.js';
import { within } from '../../base/time/time-limit.js';
import { brokenToken, doneToken } from '../../base/token-format.js';
import {
  answerTime,
  type Holder,
  type Inspector,
  type LockStatus,
  pagesWithin,
  type Transaction,
} from '../../stores/shared/inspect.js';

/** The greatest number of entries in a list. */
const maxListed = 10_000;
/**
 * A transaction counts as open only if it is seen again after this many milliseconds, since each renewal is a short
 * transaction, too.
 */
const secondLookAfter = 500;

export const isBroken = ({ token }: Holder) => token.startsWith(brokenToken);
export const isDone = ({ token }: Holder) => token === doneToken;
export const isInUse = ({ holders, waiting }: LockStatus) => holders.length > 0 || Boolean(waiting);

export function periodStateOf({ holders }: LockStatus): 'not done' | 'done' | 'broken' | 'running' {
  if (holders.length === 0) return 'not done';
  if (holders.every(isDone)) return 'done';
  return holders.every(isBroken) ? 'broken' : 'running';
}

/** The sentence about a lock whose key the application uses. */
export function aboutForeignKey(name: string): string {
  return `the key of ${shown(name)} holds data that is not a lease, so no process can take that lock; choose another name or prefix`;
}

export function aboutTransaction({ name, remedy }: Transaction): string {
  const { period } = partsOf(name);
  const what = period === undefined ? 'a period' : `the period ${shown(period)}`;
  return `an open transaction blocks ${what}, which no server can run until it ends; if it hangs, ${remedy}`;
}

export interface Periods {
  /** The periods that are done or running; or the one that was asked for, in any state. */
  readonly periods: readonly LockStatus[];
  /** The latest period of which `schedule` has recorded an attempt. */
  readonly latestBegun?: string | undefined;
}

export class Survey {
  readonly #inspector: Inspector;
  readonly #location: string;
  readonly #notes = new Set<string>();
  /** Why a list may lack entries. */
  readonly #gaps = new Set<string>();
  readonly #printable: (text: string) => string;

  /**
   * @param location names the store and its prefix.
   * @param printable removes passwords and tokens from a text.
   */
  constructor(inspector: Inspector, location: string, printable: (text: string) => string) {
    this.#inspector = inspector;
    this.#location = location;
    this.#printable = printable;
  }

  /** False if a list may lack entries. */
  get isComplete(): boolean {
    return this.#gaps.size === 0 && !this.#inspector.gaps?.size;
  }

  get notes(): string[] {
    const { notes = [], gaps = [] } = this.#inspector;
    return [...notes, ...gaps, ...this.#notes, ...this.#gaps].map(this.#printable);
  }

  note(text: string): void {
    this.#notes.add(text);
  }

  /** Adds a note that says where dlock has looked. With a wrong store or prefix, every lock looks free. */
  noteWithLocation(finding: string): void {
    this.note(`${finding} in ${this.#location}`);
  }

  lock(name: string): Promise<LockStatus> {
    return within(answerTime, 'no answer', this.#inspector.read(name));
  }

  /** The locks that are held or awaited. */
  async locks(): Promise<LockStatus[]> {
    const isWanted = (status: LockStatus) => {
      if (status.isForeign) this.note('the list leaves out keys that are not locks');
      // A store that has only hashes cannot leave out the periods itself.
      return isInUse(status) && !status.holders.some(isDone);
    };
    const locks = await this.#list('', isWanted, (error) => {
      throw error;
    });
    if (locks.some(({ isNameInexact }) => isNameInexact)) {
      this.note(
        'the store has only a hash or a part of some names; dlock --status NAME finds any lock',
      );
    }
    return locks;
  }

  async periods(name: string, period: string | undefined): Promise<Periods> {
    if (period !== undefined) return { periods: [await this.lock(periodLock(name, period))] };
    const missing = (why: string) => this.#gaps.add(`${why}; --once PERIOD finds any period`);
    const records = recordLock(name).slice(0, -']'.length);
    let latestBegun: string | undefined;
    const isPeriod = ({ name, holders, isNameInexact }: LockStatus) => {
      if (holders.length === 0) return false;
      if (name.startsWith(records)) {
        const [, begun = ''] = /^,"began","([^"]+)"/.exec(name.slice(records.length)) ?? [];
        if (begun > (latestBegun ?? '')) latestBegun = begun;
        if (isNameInexact) this.note('a later run may have begun; --once PERIOD finds any run');
        return false;
      }
      if (isNameInexact)
        missing('periods may be missing, since the store has only a hash or a part of some names');
      return !isNameInexact;
    };
    // One scan finds the periods and the records of `schedule`. Their names begin alike, up to the point where a period
    // has a quotation mark and a record has null.
    const periods = await this.#list(periodsOf(name).slice(0, -'"'.length), isPeriod, (error) =>
      missing(`the periods cannot be listed (${reasonOf(error)})`),
    );
    return { periods, latestBegun };
  }

  /** The open transactions that block a period of the lock, or the given period. */
  async transactions(name: string, period: string | undefined): Promise<Transaction[]> {
    const look = async () => (await this.#inspector.transactions?.(name, period)) ?? [];
    try {
      const first = await within(answerTime, 'no answer', look());
      if (first.length === 0) return [];
      await pause(secondLookAfter);
      const second = await within(answerTime, 'no answer', look());
      return second.filter(({ name }) => first.some((each) => each.name === name));
    } catch (error) {
      this.note(`open transactions cannot be found (${reasonOf(error)})`);
      return [];
    }
  }

  /** @param onFailure if it returns, the result has the locks that were found before the failure. */
  async #list(
    start: string,
    isWanted: (status: LockStatus) => boolean,
    onFailure: (error: unknown) => void,
  ): Promise<LockStatus[]> {
    const found = new Map<string | LockStatus, LockStatus>();
    try {
      for await (const page of pagesWithin(answerTime, this.#inspector.list(start))) {
        // A scan may find a lock twice, but two locks may also have the same inexact name.
        for (const each of page.filter(isWanted))
          found.set(each.isNameInexact ? each : each.name, each);
        if (found.size <= maxListed) continue;
        this.#gaps.add(
          `the list is cut after ${maxListed} entries; name a lock or a period to see any other`,
        );
        break;
      }
    } catch (error) {
      onFailure(error);
    }
    return [...found.values()].slice(0, maxListed).sort((a, b) => (a.name < b.name ? -1 : 1));
  }
}
