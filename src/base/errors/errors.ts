/**
 * The errors of Dlock. Callers tell them apart by `code` or by `instanceof`, which works even if a process has loaded
 * both the ESM and the CommonJS copy of this package.
 */
import { faultOf, type SetUpFault } from './set-up.js';
import { shown } from './shown.js';

/** The details of an error of Dlock. */
export interface DlockErrorOptions {
  /** The whole name of the lock. */
  readonly lock: string;
  /** The error that has led to this one. */
  readonly cause?: unknown;
}

/** The base class of all errors of Dlock, except those for invalid arguments (`TypeError`, `RangeError`). */
export class DlockError extends Error {
  static {
    brand(this, 'DlockError');
  }

  /**
   * Stable: `ERR_DLOCK_STORE`, `ERR_DLOCK_LEASE_LOST`, `ERR_DLOCK_TIMEOUT`, `ERR_DLOCK_RUN_MISSED`,
   * `ERR_DLOCK_RUN_GIVEN_UP`.
   */
  readonly code: string;
  /** The whole name of the lock, for programs; messages shorten it. */
  readonly lock: string;
  /** The first `code` among the causes, such as the client's `ECONNREFUSED`. Absent if they have none. */
  declare readonly causeCode?: string | number;

  /** Creates an error with this `code`, about the lock that `options` names. */
  constructor(code: string, message: string, { lock, ...options }: DlockErrorOptions) {
    super(message, options);
    this.code = code;
    this.lock = lock;
    // Loggers such as pino show the fields of an error, but not those of its causes.
    const causeCode = firstCodeOf(options.cause);
    if (causeCode !== undefined) this.causeCode = causeCode;
  }
}

/** The first `code` of an error and its causes. It skips that of a `DlockError`, which only names the class. */
function firstCodeOf(error: unknown): string | number | undefined {
  try {
    return [...causesOf(error)]
      .filter((each) => !(each instanceof DlockError))
      .map((each) => Object(each).code)
      .find((code) => typeof code === 'string' || typeof code === 'number');
  } catch {
    return undefined; // a getter has thrown
  }
}

/** All copies of this package share the symbol. */
const closedMark = Symbol.for('dlock-js.closed');

/** The error with which a store from `openStore` fails all requests after `close`. */
export function storeClosed(): Error {
  return markClosed(new Error('the store has been closed'));
}

/** Marks an error as that of a closed store, which will never work again. */
export function markClosed(error: Error): Error {
  return Object.defineProperty(error, closedMark, { value: true });
}

/** Whether an error or one of its causes has that mark. */
export function saysClosed(error: unknown): boolean {
  return findInChain(error, (each) => closedMark in Object(each)) ?? false;
}

/** Why the store has refused its set-up, according to an error or one of its causes. */
export function refusalOf(error: unknown): SetUpFault | undefined {
  return findInChain(error, faultOf);
}

/** The first truthy result for an error and its causes. It ignores `errors`, since a quorum outlasts a failed member. */
function findInChain<T>(error: unknown, read: (each: unknown) => T): T | undefined {
  const chain = new Set([error]);
  try {
    for (const each of chain) chain.add(Object(each).cause);
    return [...chain].map(read).find(Boolean);
  } catch {
    return undefined; // a getter has thrown
  }
}

/** A request to a store. */
export type Operation = 'acquire' | 'extend' | 'release';

/**
 * `ERR_DLOCK_STORE`: the store could not be reached, rejected the request, or took too long, so that the outcome may be
 * unknown. `cause` is the error of the store's client. It never means that somebody else holds the lock.
 *
 * If several callers wait for one lock, each gets its own error, with its own stack and the same `cause`.
 */
export class StoreError extends DlockError {
  static {
    brand(this, 'StoreError');
  }

  /** What the store was asked to do: `acquire`, `extend` or `release`. */
  readonly operation: Operation;
  /**
   * Present if the store has refused its set-up, so that a retry alone does not help. It is a code of `checkStore`, such as
   * `eviction`, `uncommitted` or `table-missing`. Absent in an outage.
   */
  declare readonly refusal?: string;

  /** Creates the error for a request to a store that has failed. Its code is `ERR_DLOCK_STORE`. */
  constructor(message: string, options: DlockErrorOptions & { readonly operation: Operation }) {
    const { operation, ...rest } = options;
    super('ERR_DLOCK_STORE', message, rest);
    this.operation = operation;
    const refusal = refusalOf(options.cause);
    if (refusal) this.refusal = refusal;
  }
}

/**
 * Why a lease was lost. `expired`: no renewal succeeded in time. `not-ours`: the store says that the lease does not
 * hold the lock. `max-hold`: it was held for its whole `maxHold`.
 */
export type LossReason = 'expired' | 'not-ours' | 'max-hold';

/**
 * `ERR_DLOCK_LEASE_LOST`: the lease is no longer held, and never will be again.
 *
 * All calls on a lost lease throw the same error, which is also the reason of its `signal`, unless that has aborted
 * earlier. `once` and `recordIn` throw an error of their own if the store refuses to record the period.
 */
export class LeaseLostError extends DlockError {
  static {
    brand(this, 'LeaseLostError');
  }

  /** Why the lease was lost. Undefined if it was released or handed over, rather than lost. */
  readonly reason: LossReason | undefined;

  /** Creates the error for a lease that is no longer held. Its code is `ERR_DLOCK_LEASE_LOST`. */
  constructor(
    message: string,
    options: DlockErrorOptions & { readonly reason?: LossReason | undefined },
  ) {
    const { reason, ...rest } = options;
    super('ERR_DLOCK_LEASE_LOST', message, rest);
    this.reason = reason;
  }
}

/** `ERR_DLOCK_TIMEOUT`: the lock was still held when `wait` ran out. */
export class AcquireTimeoutError extends DlockError {
  static {
    brand(this, 'AcquireTimeoutError');
  }

  /** Creates the error for a wait that has run out. Its code is `ERR_DLOCK_TIMEOUT`. */
  constructor(message: string, options: DlockErrorOptions) {
    super('ERR_DLOCK_TIMEOUT', message, options);
  }
}

/**
 * Marks the instances of `type` with a symbol that all copies of this package share, and has `instanceof` look for that
 * symbol. For classes that users derive from `type`, `instanceof` works as usual. A class calls this with `this`, since
 * the bundler would rename a class that refers to itself by name, to `_StoreError`.
 */
function brand(type: abstract new (...args: never) => Error, name: string): void {
  const mark = Symbol.for(`dlock-js.${name}`);
  Object.assign(type.prototype, { name, [mark]: true });
  Object.defineProperty(type, Symbol.hasInstance, {
    value(this: unknown, value: unknown): boolean {
      if (this !== type) return Function.prototype[Symbol.hasInstance].call(this, value);
      return typeof value === 'object' && value !== null && mark in value;
    },
  });
}

/**
 * The message of an error, whatever was thrown. If connecting to all addresses of a host failed, the error is an
 * AggregateError without a message. Some clients give the reason only in `code`, in `cause`, or by the name of the
 * class.
 */
export function reasonOf(error: unknown): string {
  try {
    return reasonBehind([error]);
  } catch {
    return 'an error that cannot be read';
  }
}

/** @param path the error, followed by the chain of causes looked at so far, since causes may refer to each other. */
function reasonBehind(path: readonly unknown[]): string {
  const error = path.at(-1);
  const { message, errors, code, cause } = Object(error) as Partial<Record<string, unknown>>;
  if (typeof message === 'string' && message !== '') return message;
  const others = Array.isArray(errors) ? errors.filter((each) => !path.includes(each)) : [];
  if (others.length > 0) return others.map((each) => reasonBehind([...path, each])).join('; ');
  if (typeof code === 'string' && code !== '') return code;
  if (cause !== undefined && !path.includes(cause)) return reasonBehind([...path, cause]);
  // Not by `instanceof`, since each context of node:vm has an Error class of its own.
  const isError = Object.prototype.toString.call(error) === '[object Error]';
  return (isError && (error as Error).constructor?.name) || shown(error);
}

/**
 * An error with all of its causes, and for an AggregateError, its `errors`: each once, even if they refer to each
 * other.
 */
export function causesOf(error: unknown): Set<unknown> {
  const found = new Set([error]);
  for (const each of found) {
    const { cause, errors } = Object(each) as { cause?: unknown; errors?: unknown };
    if (cause !== undefined) found.add(cause);
    if (Array.isArray(errors)) for (const one of errors) found.add(one);
  }
  return found;
}
