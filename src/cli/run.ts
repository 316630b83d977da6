/** One run of dlock: opens the store, runs the command under the lock, and waits for the release. */
import { shown } from '../base/shown.js';
import { within } from '../base/time-limit.js';
import { type Lease, type Leases, StoreError, settled } from '../index.js';
import type { ManagedStore } from '../open/managed-store.js';
import type { Settings } from './arguments.js';
import { type ExitStatus, exitCodes } from './exit-status.js';
import { CommandFailed, reportFailure } from './failure.js';
import { addToHistory } from './history.js';
import { spellingWarning } from './inspect/spelling.js';
import { type Outcome, runUnderLocks } from './locks.js';
import { durationOf } from './output/duration.js';
import type { Messages } from './output/messages.js';
import { muteClients } from './output/mute.js';
import { Reporter } from './output/reporter.js';
import type { Signals } from './process/signals.js';
import { supervise } from './process/supervise.js';
import { type NamedStore, sayGoodbye, storeNamedBy } from './store.js';
import { StoreRetry } from './store-retry.js';
import { unlessAborted } from './unless-aborted.js';

/**
 * How long dlock waits for the store to confirm the release, in milliseconds. The limit is longest after a
 * successful run with `--once`: if the store does not record the period, another server runs it again.
 */
const releaseLimits = { periodDone: 5_000, commandEnded: 2_000, notRun: 500 };
/** How long dlock waits for the background requests of the library after the release, in milliseconds. */
const settleLimit = 500;

/**
 * Resolves when nothing is left to do, to the status that dlock exits with: that of the command, the signal
 * that interrupted dlock before the command started, or the exit code for what went wrong.
 */
export async function run(
  settings: Settings,
  messages: Messages,
  signals: Signals,
): Promise<ExitStatus> {
  const reporter = new Reporter(settings, messages);
  // Also with -q, which most crontabs use.
  for (const warning of settings.warnings) reporter.tell('error', `warning: ${warning}`);
  try {
    const named = storeNamedBy(settings);
    reporter.tell('detail', named.description);
    muteClients();
    return await runWithStore(named, settings, signals, reporter);
  } catch (error) {
    return reportFailure(error, reporter);
  }
}

async function runWithStore(
  named: NamedStore,
  settings: Settings,
  signals: Signals,
  reporter: Reporter,
): Promise<ExitStatus> {
  const { interruption } = signals;
  let store: ManagedStore | undefined;
  let lease: Lease | Leases | undefined;
  let hasSucceeded = false;
  let onStart = (_: Promise<ExitStatus | undefined>) => {};
  /** Resolves to undefined if the command could not be started; stays pending if dlock never gets the lock. */
  const commandEnded = new Promise<ExitStatus | undefined>((resolve) => {
    onStart = resolve;
  });
  const runCommand = async (held: Lease | Leases) => {
    lease = held;
    const running = supervise(held, settings, signals, reporter);
    onStart(running.catch(() => undefined));
    const status = await running;
    if (status !== exitCodes.success) throw new CommandFailed(status);
    hasSucceeded = true;
  };

  const holdersOf = async (name: string) => {
    // The import fails if a deployment has removed the files of dlock since it started.
    const inspection = await import('./inspect/inspector.js').catch(() => undefined);
    return store && inspection ? inspection.holdersOf(store, named.prefix, name) : [];
  };
  reporter.holdersOf = holdersOf;
  const retry = new StoreRetry(settings.wait, interruption, (error) => reporter.storeAway(error));
  const openAndRun = async (signal: AbortSignal) => {
    store ??= await unlessAborted(signal, named.open());
    return runUnderLocks(store, settings, { wait: retry.remaining, signal }, runCommand);
  };
  const finished = retry.run(openAndRun, () => lease !== undefined);
  const outcome = unlessAborted(interruption, finished).then(
    (result) => statusOf(result, settings, reporter),
    // If the command succeeded, a failed release does not change the exit code. It is reported below.
    (error) =>
      hasSucceeded && error instanceof StoreError
        ? exitCodes.success
        : reportFailure(error, reporter),
  );

  const settle = async (wait?: number) => store && settled(store, { wait });
  // When `finished` settles, the library has already called `release`. A second call returns the result of the first.
  const release = finished.catch(() => {}).then(() => lease?.release());
  // The library repeats a failed release in the background.
  const released = release.catch(() => settle());

  const status = await Promise.race([commandEnded, outcome.then(() => undefined)]);
  const isPeriodDone = settings.period !== undefined && status === exitCodes.success;
  const limit = releaseLimitOf(status, isPeriodDone);
  const isReleased = await within(limit, 'not released', released).then(
    () => true,
    () => false,
  );
  const isSettled = isReleased && (await settle(settleLimit));
  if (!isReleased) reportUnreleased(status, isPeriodDone, settings, reporter);
  // After a command, the outcome is still pending if the store does not answer.
  const result = await (status === undefined ? outcome : Promise.race([outcome, status]));
  // The history is written after the release, so that it delays neither the record of the period nor the next holder.
  if (store && lease && isReleased && settings.period !== undefined) {
    const entry = historyEntryOf(result, signals);
    if (entry) await addToHistory(store, settings.name, entry, reporter);
  }
  // The spelling is checked last, since a proxy may close the connection when it gets a read that it does not know.
  const hasRun = lease !== undefined || result === exitCodes.success;
  if (isSettled && hasRun && !signals.isStopped && settings.period !== undefined) {
    const exists = async (record: string) => (await holdersOf(record)).length > 0;
    const warning = await spellingWarning(settings.name, settings.period, hasSucceeded, exists);
    if (warning) reporter.tell('error', `warning: ${warning}`);
  }
  if (isSettled) await sayGoodbye(store);
  return result;
}

/** Reports why the command did not run, if it did not, and returns the status to exit with. */
async function statusOf(
  outcome: Outcome,
  settings: Settings,
  reporter: Reporter,
): Promise<ExitStatus> {
  const { wait, also, period = '', conflictExitCode } = settings;
  reporter.end();
  if (outcome.ran) return exitCodes.success;
  if (outcome.reason === 'done') {
    reporter.tell('info', `another run has succeeded for the period ${shown(period)}`);
    return exitCodes.success;
  }
  const what = also.length > 0 ? 'it or one of the --also locks' : 'it';
  const holds = wait > 0 ? `still holds ${what} after ${durationOf(wait)}` : `holds ${what}`;
  reporter.tell(
    'info',
    `another process ${holds}${await reporter.holder()}, so the command was not run`,
  );
  return conflictExitCode;
}

/** How many milliseconds dlock waits for the release. `status` is undefined if the command was not started. */
function releaseLimitOf(status: ExitStatus | undefined, isPeriodDone: boolean): number {
  if (status === undefined) return releaseLimits.notRun;
  return isPeriodDone ? releaseLimits.periodDone : releaseLimits.commandEnded;
}

/** What to record for `--status`. A command that fails after dlock was told to end does not count as a failure. */
function historyEntryOf(result: ExitStatus, signals: Signals): 'success' | 'failure' | undefined {
  if (result === exitCodes.success) return 'success';
  return signals.isStopped ? undefined : 'failure';
}

/** Reports that the lock stays taken, unless the command was not started or the lease was already reported as lost. */
function reportUnreleased(
  status: ExitStatus | undefined,
  isPeriodDone: boolean,
  { ttl }: Settings,
  reporter: Reporter,
): void {
  if (status === undefined || status === exitCodes.lost) return;
  const reason = reporter.trouble ?? 'the store does not answer';
  const consequence = isPeriodDone ? ', and another run may repeat the period' : '';
  reporter.tell(
    'error',
    `could not be released after the command has ended (${reason}); it stays taken for its ttl of ${durationOf(ttl)}${consequence}`,
  );
}
