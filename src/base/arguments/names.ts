/** The names of locks that callers may choose, how messages show them, and the names that Dlock reserves. */
import { shown } from '../errors/shown.js';
import { checkLength, longestName } from './lengths.js';

/**
 * Names that begin with NUL are reserved for Dlock. The name of a period begins with two: in Redis, the key of a fence
 * is the key of its lock with one more NUL in front, and the two must not collide if the prefix is empty.
 */
const ofPeriod = '\0\0';

/** The name of each lock that `checkStore` tries begins with this. */
export const trialName = 'dlock-check';

/**
 * @throws TypeError unless the name is a non-empty, well-formed string that does not begin with NUL.
 * @throws RangeError if the name is too long.
 */
export function checkName(name: unknown): asserts name is string {
  checkLength('The name of a lock', name, longestName);
  const isText = typeof name === 'string' && name !== '' && name.isWellFormed();
  if (!isText) {
    const hint = Array.isArray(name)
      ? '. To take several locks, call acquireAll(store, names)'
      : '';
    throw new TypeError(
      `The name of a lock must be a non-empty, well-formed string, not ${shown(name)}${hint}`,
    );
  }
  if (name.startsWith('\0')) {
    throw new TypeError(`The name of a lock must not begin with NUL, as ${shown(name)} does`);
  }
}

/** The name of the lock that stands for one period of the lock `name`: a different one for each pair. */
export function periodLock(name: string, period: string): string {
  return ofPeriod + JSON.stringify([name, period]);
}

/**
 * The name of a lock that stands for a fact about the scheduled job `name`. It begins like the name of a period, so
 * that lists of locks leave it out, but it has null in place of the period, so that lists of periods leave it out, too.
 */
export function recordLock(name: string, ...fact: readonly (string | number)[]): string {
  return ofPeriod + JSON.stringify([name, null, ...fact]);
}

/** Whether `name` belongs to a period or to a record of a scheduled job, rather than to a caller's lock. */
export function isPeriodLock(name: string): boolean {
  return name.startsWith(ofPeriod);
}

/** What the names of all periods of the lock `name` begin with. */
export function periodsOf(name: string): string {
  return periodLock(name, '').slice(0, -'"]'.length);
}

/** The caller's name of the lock, and the period if `name` is that of a period. */
export function partsOf(name: string): { lock: string; period?: string } {
  if (!isPeriodLock(name)) return { lock: name };
  try {
    const [lock, period] = JSON.parse(name.slice(ofPeriod.length));
    return period === null ? { lock } : { lock, period };
  } catch {
    return { lock: name }; // an invalid name from a caller, which will be rejected
  }
}

/** Names a lock in a message: quoted, with control characters escaped, and cut if it is long. */
export function lockNamed(name: unknown, period?: string): string {
  const isPeriod = typeof name === 'string' && isPeriodLock(name);
  const parts = isPeriod ? partsOf(name) : { lock: name, period };
  return `lock ${shown(parts.lock)}${parts.period === undefined ? '' : `, period ${shown(parts.period)}`}`;
}
