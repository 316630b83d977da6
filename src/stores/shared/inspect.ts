/** How `dlock --status` and `dlock --break` reach a store. Only the command imports the files named `inspect.ts`. */

import { isPeriodLock } from '../../base/arguments/names.js';
import { clock } from '../../base/time/clock.js';
import { within } from '../../base/time/time-limit.js';
import { brokenToken } from '../../base/token-format.js';
import { readOwner } from './owner.js';
import { sha256 } from './sha256.js';

/** How long one request may take, in milliseconds. */
export const answerTime = 10_000;

export interface Inspector {
  /** Reads a lock without changing anything in the store. */
  read(name: string): Promise<LockStatus>;
  /**
   * Reads, in pages, the locks whose names may begin with `start`. If that is empty, it leaves out the periods of
   * `once`. A page may be empty, and may have locks that are free.
   */
  list(start: string): AsyncIterable<readonly LockStatus[]>;
  /**
   * Replaces a holder's token with `token`, and keeps the expiry and the fence, in one atomic step. Resolves to false
   * if that holder no longer has the lock.
   */
  replace(name: string, holder: Holder, token: string): Promise<boolean>;
  /**
   * Finds the open transactions in which `recordIn` has written a period of the lock `name`, or only the given one.
   * Only reads, and never waits for a row.
   */
  transactions?(name: string, period: string | undefined): Promise<Transaction[]>;
  /** Messages for the operator about details that could not be read so far, and why. */
  readonly notes?: ReadonlySet<string>;
  /** Why the lists so far may lack locks. */
  readonly gaps?: ReadonlySet<string>;
}

export interface Transaction {
  /** The name of the period's lock. */
  readonly name: string;
  /** How an operator ends the transaction. */
  readonly remedy: string;
}

export interface LockStatus {
  readonly name: string;
  /** True if the store has only a hash of the name, or a part of it. */
  readonly isNameInexact?: boolean;
  /** True if the key of the lock holds the application's data: see {@link canBeLock}. Then it has no holders. */
  readonly isForeign?: boolean;
  readonly holders: readonly Holder[];
  /** How many processes wait, including one for which the lock is reserved. Undefined: the store keeps no queue. */
  readonly waiting: number | undefined;
}

/** A holder of a lock. Times are in milliseconds. A field is undefined if the store cannot tell its value. */
export interface Holder {
  /** The holder's token. MySQL has only the token's SHA-256. */
  readonly token: string;
  readonly isShared: boolean;
  readonly owner: string | undefined;
  readonly fence: number | undefined;
  readonly heldFor: number | undefined;
  readonly expiresIn: number | undefined;
}

const lockValues = [
  /^[0-9a-f]{32}$/, // a token of Dlock or redlock
  /^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$/, // a token of redis-semaphore
  /^>(shared|[0-9a-f]{12,40})$/, // a shared lock, or a reservation
  new RegExp(`^${brokenToken}(-[0-9a-f]{16})?$`),
];

/**
 * For stores that share their keys with an application: whether a key can be a lock. It must expire, and its value must
 * look like a token, unless its name is reserved for Dlock.
 */
export function canBeLock(name: string, value: string, expires: boolean): boolean {
  const isToken = lockValues.some((pattern) => pattern.test(value));
  return expires && (isToken || isPeriodLock(name));
}

export function foreignKey(name: string): LockStatus {
  return { name, isForeign: true, holders: [], waiting: undefined };
}

/** How many locks one request reads. */
export const pageSize = 1_000;

interface StoredHolder {
  readonly token: string;
  readonly isShared?: boolean;
  readonly expiresIn: number | undefined;
  /** The stored text that names the owner, as `ownerRecord` makes it. */
  readonly record?: unknown;
  readonly fence?: number | undefined;
  /** The time of the store, if its fence is the time of the grant in microseconds. */
  readonly now?: number | undefined;
}

export function holderOf(stored: StoredHolder): Holder {
  const { token, isShared = false, expiresIn, record, fence, now } = stored;
  const owner = readOwner(token, record);
  const age = fence && now ? now - fence / 1_000 : owner && clock.wall() - owner.since;
  const heldFor = age === undefined ? undefined : Math.max(0, age);
  return { token, isShared, owner: owner?.label, fence, heldFor, expiresIn };
}

/** Returns the SHA-256 of a holder's token. It identifies the holder across stores, since MySQL keeps only the hash. */
export function hashOf({ token }: Pick<Holder, 'token'>): string {
  return token.length === 64 ? token : sha256(token);
}

/** Throws if a page takes longer than `ms` milliseconds. */
export async function* pagesWithin<Page>(
  ms: number,
  pages: AsyncIterable<Page>,
): AsyncGenerator<Page> {
  for (const iterator = pages[Symbol.asyncIterator](); ;) {
    const { done, value } = await within(ms, 'no answer', iterator.next());
    if (done) return;
    yield value;
  }
}

/** Whether a lock belongs in the list for the prefix `start`. An empty prefix leaves out the periods of `once`. */
export function isListed(name: string, start: string): boolean {
  return start ? name.startsWith(start) : !isPeriodLock(name);
}
