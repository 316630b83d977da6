/**
 * `await using lease = await tryAcquire(...)` has two awaits, and Node.js runs TypeScript without checking its types.
 * If either is missing, the engine says only "Symbol(Symbol.dispose) is not a function", and the lease is renewed until
 * the process exits. These functions name the mistake, and free what was acquired. The types show neither of them, so
 * that a compiler still refuses both mistakes.
 */
import { warnOnce } from './errors/warnings.js';

/** Implements `Symbol.dispose`, which a plain `using` calls at the end of its block. */
export function disposeInBackground(resource: AsyncDisposable): void {
  warnOnce(
    '"using" does not wait until a lease is released, a job is stopped or a store is closed: write "await using"',
    'DLOCK_MISSING_AWAIT',
  );
  void resource[Symbol.asyncDispose]();
}

/** Calls `acquire`, and returns its promise, on which `using` and `await using` throw before their block begins. */
export function mustBeAwaited<T extends AsyncDisposable | null>(
  acquire: () => Promise<T>,
): Promise<T> {
  return Object.defineProperty(acquire(), Symbol.dispose, missingAwait);
}

/** A getter, since a method would be called only after the block had run without its lock. */
const missingAwait = {
  get(this: Promise<AsyncDisposable | null>): never {
    this.then((resource) => resource?.[Symbol.asyncDispose]()).catch(() => {});
    throw new TypeError(
      '"using" got a promise, so an await is missing before the call, as in: await using lease = await tryAcquire(store, name)',
    );
  },
};
