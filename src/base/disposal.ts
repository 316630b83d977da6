/**
 * `await using lease = await tryAcquire(...)` has two awaits, and Node.js runs TypeScript without checking its types.
 * If either is missing, the engine says only "Symbol(Symbol.dispose) is not a function", and the lease is renewed until
 * the process exits. These functions name the mistake, and free what was acquired. The types show neither of them, so
 * that a compiler still refuses both mistakes.
 */
import { warnOnce } from './errors/warnings.js';

/** Gets work that no caller awaits, so that a store which is closed next can wait for it. That work never rejects. */
type Track = (work: Promise<unknown>) => void;

/** Implements `Symbol.dispose`, which a plain `using` calls at the end of its block. */
export function disposeInBackground(resource: AsyncDisposable, track?: Track): void {
  warnOnce(
    '"using" does not wait until a lease is released, a job is stopped or a store is closed: write "await using"',
    'DLOCK_MISSING_AWAIT',
  );
  const disposal = Promise.resolve(resource[Symbol.asyncDispose]());
  track?.(disposal);
}

/** Makes `using` and `await using` throw for this promise, and returns it. */
export function refuseUsing<T extends AsyncDisposable | null>(
  promise: Promise<T>,
  track?: Track,
): Promise<T> {
  Object.defineProperty(promise, trackKey, { value: track });
  return Object.defineProperty(promise, Symbol.dispose, refusal);
}

const trackKey = Symbol('track');

/**
 * A getter, since a method would be called only after the block had run without its lock.
 *
 * Performance: all promises share it. With a closure for each, a lock in memory takes a third longer.
 */
const refusal = {
  get(this: Promise<AsyncDisposable | null> & { [trackKey]?: Track }): never {
    const disposal = this.then((resource) => resource?.[Symbol.asyncDispose]()).catch(() => {});
    this[trackKey]?.(disposal);
    throw new TypeError(
      '"using" got a promise, so an await is missing before the call, as in: await using lease = await tryAcquire(store, name)',
    );
  },
};
