/**
 * Puts the caller into the stack of a `StoreError` or a `LeaseLostError`. Such an error is created in a timer or in a
 * client's callback, where no caller is known. So each public function catches it, and captures the stack again: there,
 * V8 lists the functions that await the call. That list ends at a promise with more than one listener.
 *
 * Never pass an error that a body has thrown.
 */
import { LeaseLostError, StoreError } from './errors.js';

/** The errors whose stack already shows a caller. */
const traced = new WeakSet<StoreError>();

/** How many stacks have been captured for each loss. */
const captures = new WeakMap<LeaseLostError, number>();

/** A capture is slow, so one for each of thousands of calls would block the event loop. */
const mostCaptures = 100;

/** A listener of `store-error` may have frozen the error. */
const canTrace = (error: StoreError): boolean => !traced.has(error) && Object.isExtensible(error);

/** Puts the present stack into a loss, or into a `StoreError` that shows no caller yet. Returns the same object. */
export function withCaller(error: unknown): unknown {
  if (error instanceof LeaseLostError) addPresentFrames(error);
  else if (error instanceof StoreError && canTrace(error)) {
    traced.add(error);
    Error.captureStackTrace(error, withCaller);
  }
  return error;
}

/**
 * All calls on a lost lease share one error, and only some of them have a caller: others come from a timer or a
 * listener. So the stack keeps its frames, and gains those that it lacks.
 */
function addPresentFrames(loss: LeaseLostError): void {
  const count = captures.get(loss) ?? 0;
  if (count === mostCaptures) return;
  captures.set(loss, count + 1);
  try {
    const { stack = '' } = loss;
    const lacking = presentFrames().filter((frame) => !stack.includes(frame));
    loss.stack = [stack, ...lacking].join('\n');
  } catch {
    // The error is frozen, or the application's `Error.prepareStackTrace` has thrown or has returned no text.
  }
}

/** The lines of the stack from which `withCaller` was called. */
function presentFrames(): string[] {
  const present = { stack: '' };
  const limit = Error.stackTraceLimit;
  try {
    // Dlock's own frames can fill the ten that a stack has by default.
    Reflect.set(Error, 'stackTraceLimit', 2 * limit);
    Error.captureStackTrace(present, withCaller);
  } finally {
    Reflect.set(Error, 'stackTraceLimit', limit);
  }
  const [, ...frames] = present.stack.split('\n');
  // Each caller in a `Promise.all` has a line of its own, which says only its index.
  return frames.filter((frame) => !/\(index \d+\)$/.test(frame));
}

/**
 * The error with which a call for a lock rejects. One failed attempt can end the wait of many callers: the first gets
 * the object that `store-error` has published, and the others get copies. The reason of `signal` stays as it is.
 */
export function forCaller(error: unknown, signal: AbortSignal | undefined): unknown {
  if (!(error instanceof StoreError) || error === signal?.reason) return error;
  if (canTrace(error)) return withCaller(error);
  const { message, cause, lock, operation } = error;
  return Object.assign(new StoreError(message, { cause, lock, operation }), error);
}
