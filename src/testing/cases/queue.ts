/** Helpers for cases about the queue of a store. */
import assert from 'node:assert/strict';
import { acquire, type LockStore } from 'dlock-js';
import { altered, type Context, eventually, thief } from '../fixture.js';
import { Validity } from '../timing.js';

/** The time within which a waiter says it will ask again, in milliseconds. Its place lasts at least that long. */
export const patience = 20_000;

/** A reservation lasts about a second, and at least this many milliseconds. */
export const shortestReservation = 550;

/** The tokens that {@link queueUp} puts into the queue. */
export const [first, second] = ['1'.repeat(32), '2'.repeat(32)];

/**
 * Waits for the lock as a separate process would, and resolves once the store has given it a place in the queue.
 *
 * @param signals each ends the wait when it aborts.
 * @param holder the time in which the lock is certainly held, so that a grant to the waiter is a fault.
 */
export async function joinQueue(
  { lock, meanwhile }: Context,
  store: LockStore,
  signals: AbortSignal[] = [],
  holder = new Validity(Infinity),
) {
  let hasPlace = false;
  let isGranted = false;
  // Callers that use the same store object share a local queue. With its own object, this caller gets its own place.
  const separate = altered(store, {
    async acquire(...request) {
      const attempt = await store.acquire(...request);
      if (!attempt.granted && attempt.placeFor !== undefined) hasPlace = true;
      isGranted ||= attempt.granted;
      return attempt;
    },
  });
  const waiting = meanwhile((ended) =>
    acquire(separate, lock, { signal: AbortSignal.any([ended, ...signals]) }),
  );
  // A short lease can expire before the waiter gets a place.
  await eventually('the waiter has a place or the lock', () => hasPlace || isGranted);
  if (!hasPlace) {
    await (await waiting).release();
    holder.expect(isGranted, false, 'a held lock was granted');
  }
  return { waiting };
}

/** Watches the lock, since a store that wakes waiting tokens may drop a token that it cannot wake. */
export async function watchIfNeeded({ watch, watchLock }: Context, ...stores: LockStore[]) {
  for (const store of watch ? stores : []) await watchLock(store);
}

/** Holds the lock with the token `thief`, and puts `first` and `second` into the queue. */
export async function queueUp(context: Context) {
  const { store, other, lock } = context;
  await watchIfNeeded(context, store, other);
  assert.equal((await store.acquire(lock, thief, 60_000)).granted, true);
  for (const [each, token, ahead] of [
    [store, first, 0],
    [other, second, 1],
  ] as const) {
    const attempt = await each.acquire(lock, token, 60_000, patience);
    assert.ok(
      !attempt.granted && Number(attempt.placeFor) >= patience,
      `a waiter must be refused with a placeFor of at least ${patience}, but got ${JSON.stringify(attempt)}`,
    );
    assert.equal(
      attempt.ahead,
      context.watch ? undefined : ahead,
      context.watch
        ? 'a store that wakes the waiter must not return `ahead`'
        : `a store that cannot wake the waiter must return ahead: ${ahead}`,
    );
  }
}

/** Releases the lock that `token` holds. Returns the time in which it is reserved for the first in the queue. */
export async function releaseToQueue({ store, lock }: Context, token = thief): Promise<Validity> {
  const reservation = new Validity(shortestReservation);
  assert.equal(await store.release(lock, token), true);
  return reservation;
}
