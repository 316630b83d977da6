/** The clean-up after each case of the conformance suite. */
import type { Case, Context } from './fixture.js';

/** The part of the context that needs no clean-up. */
export type CaseContext = Omit<Context, 'watchLock' | 'meanwhile'>;

/**
 * Runs a case, and then ends the watches and waits that it has started, even if the case fails. Otherwise they would
 * keep the test process alive.
 */
export async function runCase(run: Case['run'], context: CaseContext): Promise<void> {
  const stops = new Set<() => Promise<void>>();
  const watchLock: Context['watchLock'] = async (store, wake = () => {}) => {
    const watch = await store.watch?.(context.lock, wake);
    if (!watch) throw new Error('The store has no watch');
    const stop = async () => {
      if (!stops.delete(stop)) return;
      if (!watch[Symbol.asyncDispose]) throw new TypeError('the watch is not an AsyncDisposable');
      await watch[Symbol.asyncDispose]();
    };
    stops.add(stop);
    return stop;
  };
  const ended = new AbortController();
  const meanwhile: Context['meanwhile'] = (wait) => {
    const waiting = wait(ended.signal);
    waiting.catch(() => {}); // a case that fails early never awaits this promise
    return waiting;
  };
  try {
    await run({ ...context, watchLock, meanwhile });
  } finally {
    ended.abort(new Error('The case is over'));
    await Promise.all([...stops].map((stop) => stop()));
  }
}
