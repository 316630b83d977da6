/** `tryAcquireAll` and `acquireAll`: several locks, all or none. */

import { onAbort } from '../../base/abort.js';
import { requirements } from '../../base/arguments/arguments.js';
import type { WithDurations } from '../../base/arguments/duration.js';
import { forCaller } from '../../base/errors/caller-stacks.js';
import type { StoreError } from '../../base/errors/errors.js';
import { clock } from '../../base/time/clock.js';
import { reportStoreError } from '../../claim/store-errors.js';
import type { HeldLease } from '../../lease/lease.js';
import {
  type AcquireOptions,
  acquireOptions,
  type LeaseOptions,
  leaseOptions,
  type ResolvedOptions,
  resolveOptions,
} from '../../lease/options.js';
import { Session } from '../../session/session.js';
import type { LockStore } from '../../store.js';
import { acquireOrWait, timedOut } from '../acquire.js';
import { mustBeAwaited } from '../must-be-awaited.js';
import { throughOutages } from '../outages.js';
import { JointTries } from './joint-tries.js';
import { acquireLaterLock } from './later-lock.js';
import { HeldLeases, type Leases } from './leases.js';

/**
 * Tries once to take all of the locks `names`. It takes either all of them or none.
 *
 * ```ts
 * await using leases = await tryAcquireAll(store, ['stock', 'prices']);
 * if (!leases) return; // another server has at least one of them
 * await importCatalogue(leases.signal);
 * ```
 *
 * Each lock is taken only after the one before it, always in the same order. So if several processes try at the same moment,
 * one of them gets all of its locks, as with a single lock. A name that is given twice counts once.
 *
 * @param names at least one name. A name is any text that is not empty and does not begin with NUL.
 * @param options apply to each lease. `minHold` counts from when that lock was taken, `maxHold` from when all were.
 * @returns the leases, or null if the store says that somebody else holds one of the locks. Locks that were taken by
 * then are released in the background.
 * @throws {@link StoreError} the store could not be reached, or a lease was lost before all locks were taken. The locks
 * that were taken are released.
 * @throws TypeError or RangeError for invalid arguments, before any request.
 */
export function tryAcquireAll(
  store: LockStore,
  names: readonly string[],
  options?: WithDurations<LeaseOptions>,
): Promise<Leases | null> {
  return mustBeAwaited(store, async () => {
    const wanted = readWanted(store, names, options, leaseOptions);
    try {
      const outcome = await acquireInOrder(wanted);
      return typeof outcome === 'string' ? null : outcome;
    } catch (error) {
      throw forCaller(error, wanted.options.signal);
    }
  });
}

/**
 * Takes all of the locks `names`. If somebody else holds one of them, waits until it is free.
 *
 * ```ts
 * await using leases = await acquireAll(store, [`account ${from}`, `account ${to}`], { wait: 10_000 });
 * await transfer(leases.signal);
 * ```
 *
 * The locks have a fixed order, whatever the order of `names`. Where the store allows it, the call tries several of
 * them together. If one is held or its answer stalls, it keeps none that come later, and goes on one lock at a time.
 * So callers of this function never deadlock with each other; callers that take one lock while they hold another still
 * can. The locks that are taken first are renewed until all are taken.
 *
 * @param names at least one name. A name is any text that is not empty and does not begin with NUL. A name that is
 * given twice counts once.
 * @param options apply to each lease. `minHold` counts from when that lock was taken, `maxHold` from when all were.
 * `wait` is for all locks together.
 * @throws {@link AcquireTimeoutError} `wait` ran out while somebody else held the lock that the error names.
 * @throws {@link StoreError} the store could not be reached, or a lease was lost before all locks were taken.
 * @throws the reason of `signal`, if it aborts first. After any of these errors, all locks that were taken are
 * released.
 * @throws TypeError or RangeError for invalid arguments, before any request.
 */
export function acquireAll(
  store: LockStore,
  names: readonly string[],
  options?: WithDurations<AcquireOptions>,
): Promise<Leases> {
  return mustBeAwaited(store, async () => {
    const wanted = readWanted(store, names, options, acquireOptions, Infinity);
    try {
      const outcome = await throughOutages(wanted.session, wanted.options, (left) =>
        acquireInOrder({ ...wanted, options: left }),
      );
      if (typeof outcome === 'string') throw timedOut({ ...wanted, name: outcome }, wanted.options);
      return outcome;
    } catch (error) {
      throw forCaller(error, wanted.options.signal);
    }
  });
}

interface Wanted {
  readonly session: Session;
  /** In the order in which every process takes them. */
  readonly names: readonly string[];
  /** The options for each of the locks. */
  readonly options: ResolvedOptions;
}

function readWanted(
  store: LockStore,
  names: readonly string[],
  options: WithDurations<AcquireOptions> | undefined,
  known: readonly string[],
  defaultWait?: number,
): Wanted {
  const must = requirements('several locks');
  must(TypeError, Array.isArray(names), 'The names', 'be an array of strings', names);
  const distinct = [...new Set(names)];
  const [resolved] = distinct.map((name) =>
    resolveOptions(store, name, options, known, defaultWait),
  );
  if (!resolved)
    throw new TypeError('acquireAll and tryAcquireAll need at least one name, not none');
  // `sort` compares code units. The order of a locale could differ between machines.
  return { session: Session.of(store), names: distinct.sort(), options: resolved };
}

/**
 * Returns the leases, or the name of a lock that somebody else held for the whole `wait`. Unless it returns leases, it
 * releases all locks that it has taken.
 */
async function acquireInOrder({ session, names, options }: Wanted): Promise<HeldLeases | string> {
  const { signal, wait } = options;
  signal?.throwIfAborted();
  const end = clock.monotonic() + wait;
  const taken: HeldLease[] = [];
  const over = new AbortController();
  const terms = { ...options, maxHold: Infinity, signal: over.signal };
  const left = () => Math.max(0, Math.ceil(end - clock.monotonic()));
  const keep = (lease: HeldLease) => {
    taken.push(lease);
    lease.onLost(() => over.abort(lostMeanwhile(lease)));
  };
  const tries = new JointTries(session, names, terms);
  const stopListening = signal && onAbort(signal, () => over.abort(signal.reason));
  try {
    for (let name = names[0]; name !== undefined; name = names[taken.length]) {
      if (taken.length > 0 && tries.sendFrom(taken.length)) {
        await tries.read(left(), keep);
        continue;
      }
      const lock = { session, name };
      const rest = { ...terms, wait: left() };
      const lease = await (taken.length === 0
        ? acquireOrWait(lock, rest, (first) => tries.sendBehind(first))
        : acquireLaterLock(lock, rest, tries.claimOf(name)));
      if (!lease) return name;
      keep(lease);
    }
    for (const lease of taken) if (!lease.held) throw lostMeanwhile(lease);
    for (const lease of taken) {
      lease.onLost(undefined);
      lease.limitHold(options.maxHold);
    }
    return new HeldLeases(taken.splice(0));
  } finally {
    stopListening?.();
    tries.end(taken);
  }
}

/** The error if a lease is lost while the caller still waits for the other locks. */
function lostMeanwhile(lease: HeldLease): StoreError {
  const cause = lease.signal.reason;
  const what = 'it was lost before the others were granted';
  return reportStoreError(lease, 'acquire', new Error(what, { cause }));
}
