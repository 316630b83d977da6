/** Formulas for the requests of waiting processes, as "Waiting" in INTERNALS.md describes them. A test compares them with the core. */

/**
 * Requests for one turn of a process that takes a lock again and again: acquire and release, and two acquires if it
 * waits. If the others' turns of 20 ms take more than five seconds, it asks once more, in case they are all dead.
 */
export function requestsASection(processes: number): number {
  if (processes === 1) return 2;
  return processes * 20 > 5_000 ? 4 : 3;
}

/**
 * Requests a second of processes that wait for a held lock, on a store that wakes them. Each asks now and then to keep
 * its place in the queue: every 2.6 s in front, up to every 2.6 min far behind. It asks earlier if the lease of the
 * holder would expire without renewal, each process half a second after the one before it. The lease has a ttl of 30 s,
 * of which 25 s are left on average.
 */
export function idleInQueue(processes: number): number {
  let requests = 0;
  for (let ahead = 0; ahead < processes; ahead++) {
    requests += 1 / Math.min(2.625 * Math.min(Math.max(ahead, 1), 60), 25 + ahead / 2);
  }
  return requests;
}

/** The same on a store that wakes nobody: each process asks about once a second. */
export function idlePolling(processes: number): number {
  return processes / 0.875;
}

/** Renewals a second: each comes after 0.85 to 1 of a third of the ttl. In milliseconds. */
export function renewals(leases: number, ttl: number): number {
  return leases / ((ttl / 3 / 1_000) * 0.925);
}
