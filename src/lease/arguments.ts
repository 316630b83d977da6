/** Checks the arguments that come before the options: the store, the name, the period and the body. */
import { isGeneratorObject } from 'node:util/types';
import { requirements } from '../base/arguments/arguments.js';
import { checkLength, longestName } from '../base/arguments/lengths.js';
import { checkName, lockNamed } from '../base/arguments/names.js';
import { periodMistake } from '../base/arguments/periods.js';
import { isTemporal } from '../base/arguments/temporal.js';
import { shown } from '../base/errors/shown.js';
import type { LockStore } from '../store.js';

/** Checks the store and the name. Call it first: if either is missing, all other arguments have shifted. */
export function checkLock(store: LockStore, name: string): void {
  checkStoreArgument(store);
  checkName(name);
}

export function checkStoreArgument(store: LockStore): void {
  if ([store?.acquire, store?.extend, store?.release].every(isFunction)) return;
  throw new TypeError(
    `The first argument must be a LockStore, such as new RedisStore(client), not ${shown(store)}`,
  );
}

/** Checks the period, and returns its label. Callers easily forget it, and pass the body in its place. */
export function readPeriod(name: string, given: unknown): string {
  const period = isTemporal(given, 'PlainDate', 'PlainYearMonth', 'Instant') ? `${given}` : given;
  checkLength(`The period of ${lockNamed(name)}`, period, longestName);
  const isPeriod = typeof period === 'string' && period !== '' && period.isWellFormed();
  const kinds =
    'be a non-empty, well-formed string, or a PlainDate, PlainYearMonth or Instant of Temporal';
  requirements(lockNamed(name))(TypeError, isPeriod, 'The period', kinds, period);
  return period as string;
}

/** Refuses a label that would be the same for all runs, and an id without `retain`. */
export function checkLabel(name: string, label: string, hasRetain: boolean): void {
  const mistake = periodMistake(label, hasRetain);
  if (mistake) throw new TypeError(`The period ${shown(label)} of ${lockNamed(name)} ${mistake}`);
}

/** Checks the body. Callers easily pass the options before it. */
export function checkBody(name: string, body: unknown): void {
  const must = requirements(lockNamed(name));
  must(TypeError, isFunction(body), 'The body', 'be a function, given before the options', body);
  // Unlike `util.types`, the tag also shows through `bind`.
  if (/GeneratorFunction$/.test(Object(body)[Symbol.toStringTag])) throw generatorAsBody(name);
}

/** Returns what a body has returned. A body such as `() => importPages()` must not count as done for a generator. */
export function checkResult<T>(name: string, result: T): T {
  if (isGeneratorObject(result)) throw generatorAsBody(name);
  return result;
}

function generatorAsBody(name: string): TypeError {
  return new TypeError(
    `The body of ${lockNamed(name)} must not return a generator, whose code would not run: iterate over it with "for await" inside an async function`,
  );
}

function isFunction(value: unknown): boolean {
  return typeof value === 'function';
}
