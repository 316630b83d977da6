/**
 * Many programs exit with 0 when they are told to stop. If `--once` took that for a success, the rest of their work would
 * never be done. So the period is done only if the command was not told to stop, or ignores that signal.
 */
import { oneLoopIteration, pause } from '../../base/time/clock.js';
import type { Settings } from '../arguments.js';
import { type ExitStatus, exitCodes } from '../exit-status.js';
import type { Reporter } from '../output/reporter.js';
import type { Command } from './command.js';
import { isStop, type Signals } from './signals.js';

/** Watches for signals from now on. The returned function turns the command's exit code into the status of the run. */
export function watchForEarlyExit(
  command: Command,
  { period }: Settings,
  signals: Signals,
  reporter: Reporter,
): (code: number) => Promise<ExitStatus> {
  let stopSignal: NodeJS.Signals | undefined;
  signals.on('signal', (signal) => {
    if (isStop(signal) && !command.ignores(signal)) stopSignal = signal;
  });
  return async (code) => {
    if (code !== exitCodes.success || period === undefined) return code;
    // A signal to the whole group may still be waiting in the event loop, behind the command's exit.
    await pause(oneLoopIteration);
    if (!stopSignal) return code;
    // Without the `exit`, bash and BusyBox would replace themselves by the command, which may catch the signal again.
    const trap = `sh -c 'trap "" ${stopSignal.slice('SIG'.length)}; COMMAND; exit $?'`;
    reporter.tell(
      'error',
      `the command exited with 0 after ${stopSignal}, and may have stopped halfway, so the period is not done; if it always finishes its work, let it ignore the signal, as with ${trap}`,
    );
    return stopSignal;
  };
}
