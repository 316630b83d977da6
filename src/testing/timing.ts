/**
 * Separates late answers from wrong ones. A busy machine can delay any answer, but it cannot make a lock expire early.
 * So cases measure from before the request that starts a ttl, and a second grant within that ttl always fails the case.
 */
import assert from 'node:assert/strict';
import { isDeepStrictEqual } from 'node:util';
import { type Lease, type LockStore, StoreError, tryAcquire } from 'dlock-js';
import { tokenAfter } from '../base/token.js';
import { type Context, eventually, short, slack, thief } from './fixture.js';

/** Something took too long, perhaps because the machine stalled. No other failure lets a case run again. */
export class LateError extends Error {
  override readonly name = 'LateError';
}

/** Asserts that less than `limit` milliseconds, plus `slack`, have passed since `start`. */
export function assertSoon(what: string, start: number, limit: number): void {
  const elapsed = Math.round(performance.now() - start);
  if (elapsed >= limit + slack) throw new LateError(`${what} took ${elapsed} ms, not ${limit} ms`);
}

/** The time in which a lease or a reservation is surely valid. Create it before the request that starts the ttl. */
export class Validity {
  readonly #ttl: number;
  #start = performance.now();

  constructor(ttl: number) {
    this.#ttl = ttl;
  }

  /** True once nine tenths of the ttl have passed. The last tenth allows for the error of the server's clock. */
  get mayHaveEnded(): boolean {
    return performance.now() - this.#start >= 0.9 * this.#ttl;
  }

  /** Starts the ttl again, unless it may have ended already. */
  renew(): void {
    if (!this.mayHaveEnded) this.#start = performance.now();
  }

  /**
   * Asserts an answer that the store must give until the ttl ends. If the answer differs and the ttl may have ended,
   * throws a {@link LateError}: a second token that asks after the machine has stalled, for example, may get the lock.
   */
  expect<T>(actual: T, expected: T, message?: string): void {
    if (this.mayHaveEnded && !isDeepStrictEqual(actual, expected)) {
      throw new LateError(`Expected ${expected} within ${this.#ttl} ms, but got ${actual} later`);
    }
    // Node.js refuses an undefined message.
    if (message) assert.deepEqual(actual, expected, message);
    else assert.deepEqual(actual, expected);
  }
}

/**
 * Takes a lease that expires after `short`. Dlock rejects a grant that arrives when its ttl is nearly over, so such a
 * failure becomes a {@link LateError}.
 */
export async function shortLease(store: LockStore, lock: string): Promise<Lease> {
  const validity = new Validity(short);
  const lease = await tryAcquire(store, lock, { ttl: short, renew: false }).catch((cause) => {
    if (!(cause instanceof StoreError && validity.mayHaveEnded)) throw cause;
    throw new LateError(`The store did not grant the lock within ${short} ms`, { cause });
  });
  assert.ok(lease, `${lock} should be free`);
  return lease;
}

/** Asserts that the lock expires neither early nor late, after `setTtl` has given it the ttl `short`. */
export async function assertExpires(
  { other, lock, step }: Pick<Context, 'other' | 'lock' | 'step'>,
  setTtl: () => Promise<void>,
  onGrant: () => void = () => {},
): Promise<void> {
  const validity = new Validity(short);
  await setTtl();
  const latest = performance.now() + short + 3 * step + slack;
  let token = thief;
  await eventually(`${lock} expires`, async () => {
    const isOverdue = performance.now() > latest;
    const attempt = await other.acquire(lock, token, 60_000);
    token = tokenAfter(attempt, token);
    const { granted } = attempt;
    if (!granted && isOverdue) throw new LateError(`The lock outlasted its ttl of ${short} ms`);
    return granted;
  });
  assert.ok(validity.mayHaveEnded, 'the lock was granted again before its ttl had ended');
  onGrant();
  assert.equal(await other.release(lock, token), true);
}

/** The runs of cases that are in progress, for all stores in this process. */
const running = new Set<Promise<void>>();

/**
 * Runs a case, and repeats it up to five times while it throws a {@link LateError}. A repetition waits until no other
 * case runs, since their requests may have caused the delay.
 */
export async function repeatIfLate(
  run: () => Promise<void>,
  onRepeat: (error: LateError) => void,
): Promise<void> {
  for (let left = 5; ; left--) {
    const currentRun = run();
    running.add(currentRun);
    try {
      return await currentRun;
    } catch (error) {
      if (left === 0 || !(error instanceof LateError)) throw error;
      onRepeat(error);
    } finally {
      running.delete(currentRun);
    }
    while (running.size > 0) await Promise.allSettled(running);
  }
}
