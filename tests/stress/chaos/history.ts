/**
 * Checks the journals of all workers. It finds leases on one lock that overlapped although they must not, and fences
 * that did not grow. It knows nothing about stores, processes and faults.
 */
import type { Entry } from './journal.js';

/** A lease as its worker saw it. Times are by the common clock. */
export interface SeenLease {
  readonly worker: string;
  readonly lock: string;
  /** How many may hold the lock at once. 1: the lock is exclusive. */
  readonly limit: number;
  readonly fence: number | undefined;
  /** An earlier request may already have got this shared lease, with a lower fence. */
  readonly repeated?: boolean | undefined;
  readonly requested: number;
  /** When the worker received it. */
  readonly granted: number;
  /**
   * The end of its validity: its release, its loss, or otherwise the deadline that it last reported. That deadline also
   * counts for a dead worker, since the store must keep the lock until then.
   */
  end: number;
  /** Undefined if the worker died while it held the lease. */
  ending: 'released' | 'lost' | undefined;
}

export interface History {
  readonly leases: readonly Readonly<SeenLease>[];
  /** The number of journal entries for each event. */
  readonly counts: Readonly<Record<Entry['event'], number>>;
}

/** @param journals the entries of each worker, in order. */
export function gatherHistory(journals: Iterable<[worker: string, Iterable<Entry>]>): History {
  const leases: SeenLease[] = [];
  const counts = {
    requested: 0,
    granted: 0,
    renewed: 0,
    released: 0,
    lost: 0,
    refused: 0,
    failed: 0,
    aborted: 0,
    'store-error': 0,
  };
  for (const [worker, entries] of journals) {
    const seen = new Map<number, SeenLease>();
    const requests = new Map<number, Entry & { event: 'requested' }>();
    for (const entry of entries) {
      counts[entry.event] += 1;
      if (entry.event === 'requested') {
        requests.set(entry.attempt, entry);
      } else if (entry.event === 'granted') {
        const { lock, limit, at: requested } = found(requests, entry);
        const { at: granted, until: end, fence, repeated } = entry;
        seen.set(entry.attempt, {
          worker,
          lock,
          limit: limit ?? Infinity,
          fence,
          repeated,
          requested,
          granted,
          end,
          ending: undefined,
        });
      } else {
        note(entry, seen);
      }
    }
    for (const lease of seen.values()) leases.push(lease);
  }
  return { leases, counts };
}

function note(entry: Entry, seen: Map<number, SeenLease>): void {
  if (entry.event !== 'renewed' && entry.event !== 'released' && entry.event !== 'lost') return;
  const lease = found(seen, entry);
  // A release that came too late also reports a loss.
  if (lease.ending) return;
  if (entry.event === 'renewed') {
    lease.end = entry.until;
    return;
  }
  lease.ending = entry.event;
  lease.end =
    entry.event === 'released' ? entry.at : Math.max(entry.seen, Math.min(entry.at, lease.end));
}

function found<T>(attempts: Map<number, T>, { event, attempt }: Entry): T {
  const known = attempts.get(attempt);
  if (known) return known;
  throw new Error(`A journal has ${event} for attempt ${attempt}, but not what comes before`);
}

/**
 * `overlap`: the later lease overlaps the earlier ones, though one of them is exclusive. `limit`: there were already as
 * many as its limit. `fence`: its fence does not fit those of the earlier leases.
 */
export interface Violation {
  readonly rule: 'overlap' | 'limit' | 'fence';
  readonly earlier: readonly Readonly<SeenLease>[];
  readonly later: Readonly<SeenLease>;
}

/** @param fenced whether the store has fences. Then each lease must have one. */
export function judge(
  { leases }: Pick<History, 'leases'>,
  { fenced }: { fenced: boolean },
): Violation[] {
  const violations: Violation[] = [];
  const fencesOf = new Map<string, Fences>();
  for (const { lease, beside } of grantsOf(leases)) {
    violations.push(...judgeTogether(lease, beside, { fenced }));
    if (!fenced) continue;
    const fences = fencesOf.get(lease.lock) ?? new Fences();
    fencesOf.set(lease.lock, fences);
    violations.push(...fences.judge(lease));
  }
  return violations;
}

/** The highest number of leases on one lock that were valid at the same time. */
export function mostAtOnce({ leases }: Pick<History, 'leases'>): number {
  return Math.max(0, ...[...grantsOf(leases)].map(({ beside }) => beside.length + 1));
}

/**
 * The leases in the order in which the workers received them, each with the leases on the same lock that were valid
 * then. For an exclusive lease, this is also the order of the grants: if an earlier grant reached its worker only after
 * a later one, the two leases would overlap.
 */
function* grantsOf(leases: readonly Readonly<SeenLease>[]) {
  const validOf = new Map<string, readonly Readonly<SeenLease>[]>();
  for (const lease of leases.filter(wasValid).sort((a, b) => a.granted - b.granted)) {
    const beside = (validOf.get(lease.lock) ?? []).filter(({ end }) => end > lease.granted);
    yield { lease, beside };
    validOf.set(lease.lock, [...beside, lease]);
  }
}

/** A worker that was stopped before it could read its new lease has never seen it valid. */
function wasValid({ granted, end }: Readonly<SeenLease>): boolean {
  return end > granted;
}

/**
 * Checks the limits of leases that are valid together. They were also valid when the store granted the last of them, so
 * the nth grant needs a limit of at least n.
 */
function judgeTogether(
  lease: Readonly<SeenLease>,
  beside: readonly Readonly<SeenLease>[],
  { fenced }: { fenced: boolean },
): Violation[] {
  const violations: Violation[] = [];
  const alone = beside.filter(({ limit }) => limit === 1 || lease.limit === 1);
  if (alone.length > 0) violations.push({ rule: 'overlap', earlier: alone, later: lease });
  const shared = [...beside, lease].filter(({ limit }) => limit > 1);
  const order = bestOrder(shared, { fenced });
  for (const [index, later] of order.entries()) {
    // Violations from before this lease have already been reported.
    const isNew = order.indexOf(lease) <= index;
    if (later.limit > index || !isNew) continue;
    violations.push({ rule: 'limit', earlier: order.slice(0, index), later });
  }
  return violations;
}

/**
 * Of the orders in which the store may have granted these leases, the one with the largest limits last.
 *
 * A lease was granted after all leases with lower fences, unless its request was repeated: Redis then gives it a new
 * fence, above those of the holders that joined in between. Without fences, any order is possible.
 */
function bestOrder(
  leases: readonly Readonly<SeenLease>[],
  { fenced }: { fenced: boolean },
): Readonly<SeenLease>[] {
  const left = leases.toSorted((a, b) => (a.fence ?? 0) - (b.fence ?? 0));
  const order: Readonly<SeenLease>[] = [];
  while (left.length > 0) {
    const lastCertain = left.findLastIndex(({ repeated }) => fenced && !repeated);
    const mayBeLast = left.slice(Math.max(0, lastCertain));
    const last = mayBeLast.reduce((a, b) => (b.limit >= a.limit ? b : a));
    order.unshift(...left.splice(left.indexOf(last), 1));
  }
  return order;
}

/** Checks the fences of one lock. All must differ. Shared leases may reach their workers in any order. */
class Fences {
  readonly #owners = new Map<number | undefined, Readonly<SeenLease>>();
  #highest: Readonly<SeenLease> | undefined;
  #highestAlone: Readonly<SeenLease> | undefined;

  /** The fence of an exclusive lease is above all earlier ones, and below all later ones. */
  judge(later: Readonly<SeenLease>): Violation[] {
    const { fence = 0, limit } = later;
    const below = limit === 1 ? this.#highest : this.#highestAlone;
    const same = this.#owners.get(later.fence);
    const isWrong = same !== undefined || !(fence > (below?.fence ?? 0));
    this.#owners.set(later.fence, later);
    this.#highest = higher(this.#highest, later);
    if (limit === 1) this.#highestAlone = higher(this.#highestAlone, later);
    const earlier = [same ?? below].filter((lease) => lease !== undefined);
    return isWrong ? [{ rule: 'fence', earlier, later }] : [];
  }
}

function higher(
  one: Readonly<SeenLease> | undefined,
  other: Readonly<SeenLease>,
): Readonly<SeenLease> {
  return one && (one.fence ?? 0) > (other.fence ?? 0) ? one : other;
}
