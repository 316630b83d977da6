/** The command that runs under the lease: how it is started, signalled and stopped. */
import { type ChildProcess, spawn } from 'node:child_process';
import { existsSync } from 'node:fs';
import { type Moment, now } from '../../base/time/clock.js';
import type { Settings } from '../arguments.js';
import { type ExitStatus, exitCodes } from '../exit-status.js';
import { groupOf, ignores, startOf, uptime } from './list.js';
import { markVariable, ProcessTree } from './tree.js';

/** The command could not be started. */
export class StartError extends Error {
  readonly exitCode: number;

  constructor(command: string, { code, message }: NodeJS.ErrnoException) {
    const isMissing = code === 'ENOENT';
    // The system reports a missing interpreter as if the script itself were missing.
    const needsInterpreter = isMissing && command.includes('/') && existsSync(command);
    const problem = needsInterpreter
      ? 'its interpreter was not found: check the first line of a script, which may end with a carriage return, or the loader of a program'
      : 'command not found';
    super(`${command}: ${isMissing ? problem : `cannot be executed (${code ?? message})`}`);
    this.exitCode = isMissing ? exitCodes.notFound : exitCodes.notExecutable;
  }
}

export class Command {
  readonly pid: number | undefined;
  /** Resolves when the command has ended; rejects with a StartError. */
  readonly ended: Promise<ExitStatus>;
  readonly #process: ChildProcess;
  readonly #tree: ProcessTree | undefined;
  /** When dlock began to start the command: `at` by its own clock, and `ticks` as an {@link uptime}. */
  readonly #started: { readonly at: Moment; readonly ticks: number };

  /**
   * Starts the command without a shell and without pipes: it inherits dlock's stdin, stdout and stderr. It also
   * stays in dlock's process group, so it is in the foreground of a terminal if dlock is.
   */
  constructor(settings: Settings, fence: number | undefined, mark: string) {
    const { name, command, commandArguments, ttl, maxHold } = settings;
    const env: NodeJS.ProcessEnv = { ...process.env, DLOCK_NAME: name, DLOCK_TTL: `${ttl}` };
    env[markVariable] = [env[markVariable] || [], mark].flat().join(' ');
    // If dlock itself runs under another dlock, the inherited values describe the outer lock.
    delete env.DLOCK_FENCE;
    delete env.DLOCK_MAX_HOLD;
    if (maxHold < Infinity) env.DLOCK_MAX_HOLD = `${maxHold}`;
    if (fence !== undefined) env.DLOCK_FENCE = `${fence}`;
    const [at, ticks] = [now(), uptime()];
    this.#process = start(command, commandArguments, env);
    const { pid } = this.#process;
    this.pid = pid;
    // The uptime from before the start matches `at` best, since a busy machine may create the process much later. But
    // in some containers, the uptime and the start times of processes count from different moments.
    const created = Number(pid && startOf(pid));
    const isSameClock = ticks <= created && created <= uptime();
    this.#started = { at, ticks: isSameClock ? ticks : created };
    if (pid !== undefined) {
      this.#tree = new ProcessTree({ pid, isRunning: () => this.#isRunning() }, mark);
    }
    this.ended = endOf(this.#process, command);
  }

  /** Whether the command has made a process group of its own, as GNU `timeout` does. */
  hasLeftGroup(): boolean {
    const group = this.pid === undefined ? undefined : groupOf(this.pid);
    return group !== undefined && group !== groupOf(process.pid);
  }

  /** Whether the command is still running, and ignores the signal, as a script does after `trap "" TERM`. */
  ignores(signal: NodeJS.Signals): boolean {
    return this.pid !== undefined && this.#isRunning() && ignores(this.pid, signal);
  }

  /** Sends a signal to the command, but not to the processes that it started. */
  signal(signal: NodeJS.Signals): void {
    if (this.pid === undefined || !this.#isRunning()) return;
    this.#tree?.remember();
    try {
      process.kill(this.pid, signal);
    } catch {
      // The command has just ended, or now runs as another user, whom dlock may not signal.
    }
  }

  /**
   * Stops the command and all that it started: sends SIGTERM, and SIGKILL after `grace` milliseconds.
   *
   * @param warn gets the messages about processes that may still run.
   */
  async stop(grace: number, warn: (text: string) => void): Promise<void> {
    await this.#tree?.stop(grace);
    for (const warning of this.#tree?.warnings ?? []) warn(warning);
    if (!this.#tree?.notPermitted.size) await this.ended;
  }

  /**
   * Makes `stop` and `drain` spare processes that start from `moment` on and outlive their parent, such as a service
   * that a script's trap starts.
   */
  spareFrom(moment: Moment): void {
    const { at, ticks } = this.#started;
    this.#tree?.spareFrom(ticks + (moment - at) / 10);
  }

  /** Makes `stop` and `drain` include all processes that the latest search found, even if their parents end. */
  keepFound(): void {
    this.#tree?.keepFound();
  }

  /**
   * Waits until all processes that the command started have ended, after `signal` was sent to dlock's group.
   *
   * @param grace for how many milliseconds a process that ignores the signal gets no SIGTERM.
   * @param onWait is called with the remaining pids if the wait takes long.
   */
  async drain(
    signal: NodeJS.Signals,
    grace: number,
    onWait: (pids: number[]) => void,
  ): Promise<void> {
    await this.#tree?.drain(signal, grace, onWait);
  }

  #isRunning(): boolean {
    return this.#process.exitCode === null && this.#process.signalCode === null;
  }
}

function start(command: string, args: string[], env: NodeJS.ProcessEnv): ChildProcess {
  try {
    return spawn(command, args, { stdio: 'inherit', env });
  } catch (error) {
    throw new StartError(command, error as NodeJS.ErrnoException);
  }
}

/**
 * Waits for `exit`, not `close`: background processes of the command may keep stdout open. If a real-time signal
 * ended the command, Node.js reports exit code 0.
 */
function endOf(started: ChildProcess, command: string): Promise<ExitStatus> {
  return new Promise((resolve, reject) => {
    started.once('error', (error) => reject(new StartError(command, error)));
    started.once('exit', (code, signal) => {
      resolve(signal ?? code ?? exitCodes.internalError);
    });
  });
}
