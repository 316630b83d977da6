/** Checks mutual exclusion: how many hold a lock at the same time. */
import { must } from './invariants.js';
import type { Servers } from './servers.js';
import { label, type TrackedLease } from './tracked-lease.js';

/** @param held all leases that are held at this moment, by the clocks of their processes. */
export function checkExclusion(held: readonly TrackedLease[], servers: Servers): void {
  for (const name of new Set(held.map(({ lease }) => lease.name))) {
    const leases = held.filter(({ lease }) => lease.name === name);
    const limits = leases.map(({ limit }) => limit);
    const details = leases.map(describe).join(' beside ');
    const isAlone = leases.length === 1 || !limits.includes(1);
    must(isAlone, 'an exclusive lock has one holder', details);
    // A stray attempt of an earlier caller may have got the lock with a higher limit: see "Limits" in docs/sharing.md.
    const server = servers.at(0);
    const strays = leases.map(({ lease }) => lease.token).filter((token) => server.hadStray(token));
    const earlier = strays.map((token) => server.holder(name, token)?.limit ?? 1);
    const isWithinLimit = leases.length <= Math.max(...limits, ...earlier);
    must(isWithinLimit, 'a shared lock has at most as many holders as its limit', details);
  }
  for (const tracked of held) {
    const { process, lease, limit } = tracked;
    // A later renewal may hide that the store would have let the lease expire early, so this looks ahead.
    const needed = process.trueTimeOf(process.deadlineOf(lease) ?? 0);
    const end = servers.endOf(lease.name, lease.token, limit);
    const details = `${describe(tracked)}, until ${end} instead of ${needed}`;
    must(end >= needed, 'the store keeps a lease until its deadline', details);
  }
}

/** Whether leases with these limits exclude another holder with `limit`. */
export function excludes(limits: readonly number[], limit: number): boolean {
  return limits.includes(1) || limits.length >= limit;
}

function describe({ process, lease, limit }: TrackedLease): string {
  return `${label(lease.token, process)}, limit ${limit}`;
}
