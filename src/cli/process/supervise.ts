/** Supervises the command while it runs: forwards signals to it, and stops it before its lease ends. */
import type { Lease, Leases } from '../../index.js';
import type { Settings } from '../arguments.js';
import { type ExitStatus, exitCodes } from '../exit-status.js';
import { durationOf } from '../output/duration.js';
import type { Reporter } from '../output/reporter.js';
import { Command } from './command.js';
import { GroupSignalProbe } from './group-signal.js';
import { guard, type StopReason } from './guard.js';
import type { Signals } from './signals.js';

/**
 * Starts the command, and resolves when it has ended: to its status, or, if it was stopped because the lease was
 * ending, to the exit code that says so.
 *
 * @throws StartError; and Interrupted if a signal came before the command was started.
 */
export async function supervise(
  lease: Lease | Leases,
  settings: Settings,
  signals: Signals,
  reporter: Reporter,
): Promise<ExitStatus> {
  signals.interruption.throwIfAborted();
  const probe = new GroupSignalProbe();
  const { fence } = 'of' in lease ? lease.of(settings.name) : lease;
  const command = new Command(settings, fence);
  signals.on('signal', (signal) => void forward(signal, command, probe, reporter));
  const guarded = guard(lease, settings.ttl, settings.grace, settings.maxHold);
  try {
    if (command.pid) reporter.tell('detail', `the command runs as process ${command.pid}`);
    const first = await Promise.race([
      command.ended.then((status) => ({ status })),
      guarded.danger.then((danger) => ({ danger })),
    ]);
    if ('danger' in first) {
      const status = reportDanger(first.danger, settings, reporter);
      await stop(command, guarded.grace(), reporter);
      return status;
    }
    reporter.tell('detail', `the command ended with ${first.status}`);
    return first.status;
  } finally {
    guarded.cancel();
    probe.end();
  }
}

/** Passes a signal on to the command, unless the command got it too. */
async function forward(
  signal: NodeJS.Signals,
  command: Command,
  probe: GroupSignalProbe,
  reporter: Reporter,
): Promise<void> {
  const groupGotIt = await probe.received(signal);
  if (groupGotIt === undefined) return;
  reporter.tell(
    'detail',
    groupGotIt ? `${signal} reached the command too` : `passing ${signal} on to the command`,
  );
  if (!groupGotIt) command.signal(signal);
}

/** Reports why the command is being stopped, and returns the exit code for that. */
function reportDanger(danger: StopReason, { maxHold }: Settings, reporter: Reporter): ExitStatus {
  const { trouble } = reporter;
  if (danger === 'max-hold') {
    const limit = `the --max-hold of ${durationOf(maxHold)} is nearly over`;
    reporter.tell('error', `${limit}; stopping the command`);
    return exitCodes.heldTooLong;
  }
  if (danger === 'unrenewed') {
    const why = trouble ?? 'the store does not answer';
    reporter.tell('error', `the lease could not be renewed in time (${why}); stopping the command`);
    return exitCodes.lost;
  }
  reporter.write(`${danger.message}${trouble ? ` (${trouble})` : ''}; stopping the command`);
  return danger.reason === 'max-hold' ? exitCodes.heldTooLong : exitCodes.lost;
}

/** Stops the command and the processes that it started, and reports those that may still run. */
async function stop(command: Command, grace: number, reporter: Reporter): Promise<void> {
  const { notPermitted, isListed } = await command.stop(grace);
  if (!isListed) {
    reporter.tell(
      'error',
      'the system does not list its processes; what the command started may still run',
    );
  }
  if (notPermitted.length > 0) {
    const processes = notPermitted.join(', ');
    reporter.tell('error', `no permission to stop process ${processes}; it may still run`);
  } else {
    await command.ended;
  }
}
