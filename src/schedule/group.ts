/**
 * The option `concurrency`. A group is an ordinary semaphore. A server asks for it last: with the job's lock, after the
 * pause, and before it counts the attempt. So the wait costs no attempt, and no pause keeps other jobs of the group out.
 */
import { acquireOrWait } from '../api/acquire.js';
import { throughOutages } from '../api/outages.js';
import { onAbort } from '../base/abort.js';
import { sleepUnlessAborted } from '../base/time/sleep.js';
import { throughBacklog } from './backlog.js';
import type { DueRun } from './due-run.js';
import type { JobLock } from './job-attempt.js';
import { type Group, type Plan, pausesOfOutage } from './plan.js';

/**
 * Adds a lease on the group to the job's lock. Resolves to false if the group is still full after `wait` milliseconds.
 * Rejects as soon as the job is stopped or its lease is lost.
 */
export async function enterGroup(
  { session, terms, shutdown }: Plan,
  { name, limit }: Group,
  lock: JobLock,
  wait: number,
): Promise<boolean> {
  // Not `AbortSignal.any`: on Node.js 26.0, a long-lived signal grows with each signal that is derived from it.
  const cancel = new AbortController();
  const ends = [shutdown.stopping, lock.lease.lost];
  for (const end of ends) end.throwIfAborted();
  const listeners = ends.map((end) => onAbort(end, () => cancel.abort(end.reason)));
  // Without `waitForStore`, one failed request would send all waiting runs of this process into a new pause.
  const how = { limit, wait, waitForStore: wait > 0, maxHold: Infinity, signal: cancel.signal };
  const groupLease = await throughOutages(session, { ...terms, ...how }, (left) =>
    acquireOrWait({ session, name }, left),
  ).finally(() => {
    for (const stopListening of listeners) stopListening();
  });
  if (!groupLease) return false;
  lock.groupLease = groupLease;
  groupLease.keep();
  // Only in this direction: a body that has lost the job's lease counts towards the limit until it ends.
  lock.lease.dependOn(groupLease);
  // If the group has room only because the store has lost its data, the job's lock is gone, too.
  await lock.lease.extend();
  return true;
}

/**
 * Records in the background that a run of a job with a group has become due. A process that starts later then begins
 * the run, even if no other server is left that was waiting for it.
 */
export function recordQueued(plan: Plan, run: DueRun): void {
  const isQueued = run.part === 'due' || run.records.isQueued;
  if (plan.group && isQueued) plan.shutdown.track(writeThroughOutages(plan, run));
}

async function writeThroughOutages(plan: Plan, run: DueRun): Promise<void> {
  const { stopping } = plan.shutdown;
  const pauses = pausesOfOutage(plan);
  while (run.isLatest && run.state !== 'ended' && !stopping.aborted) {
    try {
      return await throughBacklog(plan, () => run.records.writeQueued());
    } catch {
      // The request has published its failure as the event `store-error`.
      await sleepUnlessAborted(pauses.next().value, stopping);
    }
  }
}
