/** Supervises the command while it runs: forwards signals to it, and stops it before its lease ends. */
import { randomUUID } from 'node:crypto';
import { type Moment, now, pause } from '../../base/time/clock.js';
import type { Lease, Leases } from '../../index.js';
import type { Settings } from '../arguments.js';
import { type ExitStatus, exitCodes } from '../exit-status.js';
import { durationOf } from '../output/duration.js';
import type { Reporter } from '../output/reporter.js';
import { Command } from './command.js';
import { watchForEarlyExit } from './early-exit.js';
import { GroupSignalProbe, groupDelay } from './group-signal.js';
import { guard, type StopReason } from './guard.js';
import type { Signals } from './signals.js';
import { Watchdog } from './watchdog.js';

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
  const { name, ttl, grace, maxHold } = settings;
  const { fence } = 'of' in lease ? lease.of(name) : lease;
  const mark = randomUUID();
  const watchdog = new Watchdog(name, mark, ({ message }) =>
    reporter.tell('info', `if dlock is killed, the command will keep running (${message})`),
  );
  const guarded = guard(lease, ttl, grace, maxHold, (...times) => watchdog.setDeadline(...times));
  // The probe starts right before the command. A signal to the group between the two starts ends the probe, so dlock
  // does not forward it, although the command never got it.
  const probe = new GroupSignalProbe();
  try {
    const dangerAtStart = await Promise.race([guarded.danger, undefined]);
    if (dangerAtStart) {
      const why = 'the lease was nearly over when dlock got it';
      const option = ttl === maxHold ? '--max-hold' : '--ttl';
      reporter.tell('error', `${why}, so the command was not run; raise ${option}`);
      return exitCodeOf(dangerAtStart);
    }
    const command = new Command(settings, fence, mark);
    const routeOf = forwardSignals(signals, command, probe, reporter);
    const statusOfExit = watchForEarlyExit(command, settings, signals, reporter);
    const sentAt = new Map<NodeJS.Signals, Moment>();
    signals.on('signal', (signal) => {
      sentAt.set(signal, now() - groupDelay);
      command.keepFound();
    });
    const stop = () => {
      const timeLeft = guarded.grace();
      watchdog.setDeadline(timeLeft, timeLeft);
      return command.stop(timeLeft, (warning) => reporter.tell('error', warning));
    };
    if (command.pid) {
      watchdog.watch(command.pid);
      reporter.tell('detail', `the command runs as process ${command.pid}`);
    }
    const first = await Promise.race([
      command.ended.then((status) => ({ status })),
      guarded.danger.then((danger) => ({ danger })),
    ]);
    if ('danger' in first) {
      reportDanger(first.danger, settings, reporter);
      await stop();
      return exitCodeOf(first.danger);
    }
    const { status } = first;
    reporter.tell('detail', `the command ended with ${status}`);
    if (typeof status === 'number') return await statusOfExit(status);
    // The command may have got the signal before dlock.
    await pause(groupDelay);
    // A shell dies of a signal, and does not pass it on. Its child would go on working without the lock.
    const route = await routeOf(status);
    // If dlock alone was told to end, it stops every process, even a service that a trap has started.
    if (route === 'group' || !signals.isStopped) command.spareFrom(sentAt.get(status) ?? Infinity);
    if (route === 'group') {
      const drained = command.drain(status, guarded.grace(), (pids) =>
        reporter.tell('info', `keeping the lock until process ${pids.join(', ')} has ended`),
      );
      const danger = await Promise.race([
        drained,
        untilToldToStopAll(signals, routeOf),
        guarded.danger,
      ]);
      if (danger) reportDanger(danger, settings, reporter);
    }
    if (route) await stop();
    return status;
  } finally {
    guarded.cancel();
    watchdog.end();
    probe.end();
  }
}

/** How a signal has reached the command: with the whole group, or through dlock. */
type Route = 'group' | 'forwarded';

/** Tells how a signal has reached the command. Resolves to undefined if dlock has not received that signal. */
type RouteOf = (signal: NodeJS.Signals) => Promise<Route | undefined>;

/** Passes each signal on to the command, unless the command got it too. */
function forwardSignals(
  signals: Signals,
  command: Command,
  probe: GroupSignalProbe,
  reporter: Reporter,
): RouteOf {
  const routes = new Map<NodeJS.Signals, Promise<Route | undefined>>();
  const forward = async (signal: NodeJS.Signals) => {
    const earlier = routes.get(signal);
    const groupGotIt = await probe.received(signal);
    if (groupGotIt === undefined) return earlier;
    if (groupGotIt && !command.hasLeftGroup()) {
      reporter.tell('detail', `${signal} reached the command too`);
      return 'group';
    }
    reporter.tell('detail', `passing ${signal} on to the command`);
    command.signal(signal);
    return 'forwarded';
  };
  signals.on('signal', (signal) => routes.set(signal, forward(signal)));
  return async (signal) => routes.get(signal);
}

/**
 * Resolves when dlock is told to end for the second time, or is told so without the rest of its group. A signal within
 * `groupDelay` of the command's end does not count as a second one.
 */
async function untilToldToStopAll(signals: Signals, routeOf: RouteOf): Promise<void> {
  if (!signals.isStopped && (await routeOf(await signals.nextStop())) !== 'group') return;
  await signals.nextStop();
}

function exitCodeOf(danger: StopReason): ExitStatus {
  const reason = typeof danger === 'string' ? danger : danger.reason;
  return reason === 'max-hold' ? exitCodes.heldTooLong : exitCodes.lost;
}

/** Reports why the command is being stopped. */
function reportDanger(danger: StopReason, { maxHold }: Settings, reporter: Reporter): void {
  const { trouble } = reporter;
  if (danger === 'max-hold') {
    const limit = `the --max-hold of ${durationOf(maxHold)} is nearly over`;
    reporter.tell('error', `${limit}; stopping the command`);
  } else if (danger === 'unrenewed') {
    const why = trouble ?? 'the store does not answer';
    reporter.tell('error', `the lease could not be renewed in time (${why}); stopping the command`);
  } else {
    reporter.write(`${danger.message}${trouble ? ` (${trouble})` : ''}; stopping the command`);
  }
}
