/** One attempt of a job, from taking the job's lock to telling how the body has ended. */
import { acquireOrWait } from '../api/acquire.js';
import { isEcho } from '../api/lead.js';
import { runOnce } from '../api/once.js';
import { type Run, saysCommitInDoubt } from '../api/record-in.js';
import { onAbort } from '../base/abort.js';
import { LeaseLostError } from '../base/errors/errors.js';
import { warn } from '../base/errors/warnings.js';
import { Alarm } from '../base/time/alarm.js';
import { Sleep } from '../base/time/sleep.js';
import { checkResult } from '../lease/arguments.js';
import type { HeldLease } from '../lease/lease.js';
import { heldTooLong } from '../lease/losses.js';
import { dropListeners } from '../lease/signals.js';
import { jobNamed, type Plan } from './plan.js';
import { addToHistory, type RunRecords } from './records.js';
import { reportError } from './report.js';

export type Result =
  | { readonly outcome: 'ran'; readonly value: unknown }
  | { readonly outcome: 'done' }
  /** Another process holds the period. */
  | { readonly outcome: 'held' }
  /** `unrecorded`: the body has succeeded, but the store does not know that. */
  | { readonly outcome: 'unrecorded'; readonly error: unknown }
  /** `in doubt`: the body has returned after `recordIn`, but the store could not tell whether it has committed. */
  | { readonly outcome: 'in doubt'; readonly error: unknown }
  /** `isDone`: the run is done all the same, since the body had committed its `recordIn`. */
  | (Failure & { readonly isDone: boolean });

export interface Failure {
  readonly outcome: 'failed' | 'lost' | 'stopped';
  readonly error: unknown;
  /** Whether the error only says that the job was stopped. */
  readonly isEcho: boolean;
}

/** The job's lock, for one attempt. */
export interface JobLock {
  readonly lease: HeldLease;
  /** Set by `enterGroup`. */
  groupLease?: HeldLease;
  /** Releases both leases. Never rejects. */
  release(): Promise<void>;
}

/** Takes the job's lock. Resolves to undefined if another process still holds it after `wait` milliseconds. */
export async function lockJob(plan: Plan, wait: number): Promise<JobLock | undefined> {
  const { stopping, aborting } = plan.shutdown;
  // Each lease gets its own recall: on Node.js 26.0, a long-lived signal grows with each signal that is derived from it.
  const recall = new AbortController();
  const terms = { ...plan.terms, wait, maxHold: Infinity, signal: stopping, recall: recall.signal };
  const lease = await acquireOrWait(plan, terms);
  if (!lease) return undefined;
  const stopListening = onAbort(aborting, () => recall.abort(aborting.reason));
  const release = async () => {
    stopListening();
    // Creating a signal is slow, so leave it alone unless the body has read it.
    if (lease.isWatched) dropListeners(lease.signal);
    await Promise.all([releaseOrWarn(lease), lock.groupLease && releaseOrWarn(lock.groupLease)]);
  };
  const lock: JobLock = { lease, release };
  return lock;
}

/** If the lease was still held, a failure becomes a process warning. */
function releaseOrWarn(lease: HeldLease): Promise<unknown> {
  const { held } = lease;
  return lease
    .release()
    .catch((error) => held && warn(error.message, 'DLOCK_RELEASE_IN_DOUBT', error));
}

/**
 * Counts the attempt in the store, runs the body, and records how it has ended. Rejects only if the body has not
 * started; a failed request may have used up the attempt all the same.
 *
 * @param report tells the application of a failure. It is called before the failure is recorded, since other processes
 * take a recorded failure for reported. `mayBeDone` is true if the body has called `recordIn`. `job.run` passes none.
 */
export async function runAttempt(
  plan: Plan,
  records: RunRecords,
  lease: HeldLease,
  attempt: number,
  report?: (failure: Failure, mayBeDone: boolean) => void,
): Promise<Result> {
  const { stopping, aborting } = plan.shutdown;
  const { time, period } = records.slot;
  const progress = { isCounted: false, hasSucceeded: false, recordsItself: false };
  let failure: Promise<Failure> | undefined;
  const fail = (error: unknown) => {
    if (failure) return failure;
    const ending = failureOf(error, plan, lease);
    report?.(ending, progress.recordsItself);
    // The caller of `job.run` gets the error itself, and is not kept waiting while its record is retried.
    failure = recordFailure(plan, records, report && lease, attempt, ending);
    return failure;
  };
  const runBody = async (run: Run) => {
    lease.assertHeld();
    aborting.throwIfAborted();
    const recordIn: Run['recordIn'] = (query) => {
      progress.recordsItself = true;
      return run.recordIn(query);
    };
    const body = async () => plan.body(lease, { time: new Date(time), period, attempt, recordIn });
    const endWatch = watchStop(plan);
    const value = await withinMaxHold(plan, body).finally(endWatch);
    if (progress.recordsItself) return value;
    checkResult(plan.name, value);
    const loss = lease.unnoticedLoss;
    // A body that was told to stop may have returned early.
    if (!loss && (lease.isWatched || !lease.held)) lease.signal.throwIfAborted();
    if (loss && report) void reportError(plan, finishedAfter(loss, period), period);
    progress.hasSucceeded = true;
    return value;
  };
  const work = async (_: unknown, run: Run) => {
    await records.write(attempt, 'began', lease);
    progress.isCounted = true;
    return runBody(run).catch(async (error: unknown) => {
      // Record the failure before the lock is released, so that the next holder finds it.
      await fail(error);
      throw error;
    });
  };
  try {
    const terms = { ...plan.terms, signal: stopping };
    const result = await runOnce(lease, records.doneMark(), work, terms);
    if (!result.ran) return { outcome: result.reason };
    return { outcome: 'ran', value: result.value };
  } catch (error) {
    if (!progress.isCounted) throw error;
    if (progress.hasSucceeded) return { outcome: 'unrecorded', error };
    // If the body has thrown the error, it is about a nested call of `once`, and not about this run.
    if (!failure && saysCommitInDoubt(error)) return { outcome: 'in doubt', error };
    const ending = await fail(error);
    return { ...ending, isDone: progress.recordsItself && (await records.isCommitted()) };
  }
}

/** The report for a body that has outlived its lease. A plain loss would read as if the run had to be repeated. */
function finishedAfter({ message, lock, reason, cause }: LeaseLostError, period: string) {
  const done = `The work was done for the period ${period}, but another server may have done it, too`;
  return new LeaseLostError(`${done}. ${message}`, { lock, reason, cause });
}

/** Records how the attempt has ended. Never rejects. If the store keeps failing, the attempt counts as interrupted. */
async function recordFailure(
  plan: Plan,
  records: RunRecords,
  lease: HeldLease | undefined,
  attempt: number,
  failure: Failure,
): Promise<Failure> {
  const { outcome } = failure;
  if (outcome !== 'stopped') addToHistory(plan, 'failure');
  if (outcome !== 'lost') await records.write(attempt, outcome, lease).catch(() => {});
  return failure;
}

function failureOf(error: unknown, { name, group, shutdown }: Plan, lease: HeldLease): Failure {
  const isInterrupted = lease.signal.aborted && isEcho(error, lease);
  const loss = lease.lost.reason ?? error;
  const isOurs = loss instanceof LeaseLostError && [name, group?.name ?? name].includes(loss.lock);
  // A body that exceeded `maxHold` would probably do so again.
  const isLost = isOurs && loss.reason !== 'max-hold';
  return {
    // After a stop, every error counts as `stopped`: a client that is aborted, or that the shutdown has closed, throws
    // an error of its own.
    outcome: shutdown.stopping.aborted ? 'stopped' : isLost ? 'lost' : 'failed',
    error: isInterrupted ? loss : error,
    isEcho: isInterrupted && !(loss instanceof LeaseLostError),
  };
}

/** Warns a ttl after a stop has aborted the body's signal, unless the returned function is called first. */
function watchStop({ name, terms: { ttl }, shutdown }: Plan): () => void {
  const alarm = new Alarm(() => {
    const message = `The ${jobNamed(name)} is still running ${ttl} ms after a stop aborted its signal, and keeps its lock until it ends. Probably its body ignores the signal, or awaits its own job.stop()`;
    warn(message, 'DLOCK_STOP_PENDING');
  });
  const stopListening = onAbort(shutdown.aborting, () => alarm.setIn(ttl));
  return () => {
    stopListening();
    alarm.cancel();
  };
}

/** Rejects after `maxHold`, even if the body hangs: this server must report that, and take part in later runs. */
function withinMaxHold(
  { name, terms: { maxHold, ttl }, shutdown }: Plan,
  body: () => Promise<unknown>,
): Promise<unknown> {
  if (maxHold === Infinity) return body();
  return new Promise((resolve, reject) => {
    let cleanUpTime: Sleep | undefined;
    const alarm = new Alarm(() => {
      // The body may only be cleaning up, so a stop still gives it some time.
      cleanUpTime = new Sleep(ttl);
      shutdown.track(cleanUpTime.over);
      reject(heldTooLong(name, maxHold));
    }, 'awaited');
    alarm.setIn(maxHold);
    void body()
      .then(resolve, reject)
      .then(() => {
        alarm.cancel();
        cleanUpTime?.end();
      });
  });
}
