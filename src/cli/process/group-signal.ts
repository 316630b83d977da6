/**
 * Finds out whether a signal that dlock received was sent to its whole process group, and so to the command too.
 * Ctrl-C at a terminal does that, and so do service managers that stop a service.
 *
 * The system does not say to whom a signal was sent. So dlock starts a third process in the same group, which only
 * repeats its input. After dlock has received a signal, it writes to this process. If the process answers, only
 * dlock got the signal. If the signal has ended it, the whole group got the signal.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { pause } from '../../base/time/clock.js';
import { within } from '../../base/time/time-limit.js';

/** How long the sender may take to signal all processes of the group, in milliseconds. */
export const groupDelay = 50;
/** How many milliseconds dlock waits for the probe. It answers in less than one, unless it was suspended. */
const answerLimit = 2_000;

export class GroupSignalProbe {
  #process: ChildProcess;
  #hasEnded = false;
  readonly #pending = new Map<NodeJS.Signals, Promise<boolean | undefined>>();

  constructor() {
    this.#process = start();
  }

  /**
   * Whether the whole group received `signal`, which dlock has just received. Undefined after `end`, and while
   * the same signal is being checked: like the system, dlock merges equal signals that come shortly one after
   * the other.
   */
  async received(signal: NodeJS.Signals): Promise<boolean | undefined> {
    if (this.#hasEnded || this.#pending.has(signal)) return undefined;
    const answer = this.#check(signal).finally(() => this.#pending.delete(signal));
    this.#pending.set(signal, answer);
    return answer;
  }

  end(): void {
    this.#hasEnded = true;
    if (this.#process.pid) this.#process.kill('SIGKILL');
  }

  async #check(signal: NodeJS.Signals): Promise<boolean | undefined> {
    await pause(groupDelay);
    if (this.#hasEnded) return undefined;
    const probe = this.#process;
    const state = await stateOf(probe);
    if (state === 'alive') return false;
    if (this.#process === probe) this.#process = start();
    // If another signal ended the probe, ask a new one.
    return state === signal || (state !== null && this.#check(signal));
  }
}

function start(): ChildProcess {
  // Core dumps are off, since a core dump of the probe could overwrite that of the command.
  const probe = spawn('/bin/sh', ['-c', 'ulimit -c 0; exec cat'], {
    stdio: ['pipe', 'pipe', 'ignore'],
  });
  // If the probe cannot be started, dlock passes every signal on.
  probe.on('error', () => {});
  probe.stdin?.on('error', () => {});
  return probe;
}

/** Whether the probe is alive, or which signal ended it; null if it exited without a signal. */
async function stateOf(probe: ChildProcess): Promise<NodeJS.Signals | 'alive' | null> {
  if (probe.pid === undefined) return 'alive';
  if (probe.exitCode !== null || probe.signalCode !== null) return probe.signalCode;
  const answer = new Promise<NodeJS.Signals | 'alive' | null>((resolve) => {
    probe.once('exit', (_code, signal) => resolve(signal));
    probe.stdout?.once('data', () => resolve('alive'));
    probe.stdin?.write('?');
  });
  return within(answerLimit, 'no answer', answer).catch(() => 'alive');
}
