/** Checks the arguments that come before the options: the store, the name, the period and the body. */
import { requirements } from '../base/arguments/arguments.js';
import { checkLength, checkName, lockNamed } from '../base/arguments/names.js';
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

/** Checks the period. Callers easily forget it, and pass the body in its place. */
export function checkPeriod(name: string, period: unknown): void {
  const isPeriod = typeof period === 'string' && period !== '' && period.isWellFormed();
  const must = requirements(lockNamed(name));
  must(TypeError, isPeriod, 'The period', 'be a non-empty, well-formed string', period);
  checkLength(`The period of ${lockNamed(name)}`, period as string);
}

/** Checks the body. Callers easily pass the options before it. */
export function checkBody(name: string, body: unknown): void {
  const must = requirements(lockNamed(name));
  must(TypeError, isFunction(body), 'The body', 'be a function, given before the options', body);
}

function isFunction(value: unknown): boolean {
  return typeof value === 'function';
}
