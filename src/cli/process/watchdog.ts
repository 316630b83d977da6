/**
 * Stops the command if dlock dies: by SIGKILL, for lack of memory, or in a crash.
 *
 * The watchdog is a shell that reads orders from a pipe, which the system closes when dlock dies. Only then does it
 * start a second dlock, which carries out the last order. A second Node.js for the whole run would double the memory.
 *
 * It does not notice a dlock that is only suspended. Windows has no such shell, and needs none for the command itself:
 * Node.js puts its children into a job object, which ends them with their parent.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { lockNamed } from '../../base/arguments/names.js';
import type { Messages } from '../output/messages.js';
import { startOf } from './list.js';
import { ProcessTree } from './tree.js';

/** The first argument with which the watchdog starts a second dlock to stop the command. It is not for users. */
export const watchdogArgument = '--internal-watchdog';

/** Which processes to stop, and when. */
interface Order {
  /** The lock, as messages name it. */
  readonly lock: string;
  /** This run's word in DLOCK_RUN. It identifies the command even if dlock dies before it has sent the pid. */
  readonly mark: string;
  readonly pid?: number;
  readonly started?: string | undefined;
  /** The longest time between SIGTERM and SIGKILL, in milliseconds. */
  readonly grace: number;
  /**
   * The latest time for SIGKILL, by the wall clock, which both processes share. If that clock is set back, `grace`
   * still limits the wait.
   */
  readonly killAt: number;
}

/**
 * Each line from dlock has the mark, the pid or `-`, and the order. The paths and the message are in variables, so that
 * `pkill -9 -f dlock` does not match the watchdog.
 *
 * If the second dlock fails, perhaps because a deployment has removed its files, the shell itself kills the command. If
 * /proc shows the pids of this namespace, it also kills the descendants and the processes that have the mark. It
 * suspends each process first, so that none starts a child unseen.
 */
const script = `trap '' HUP INT QUIT TERM
last=; while read -r line; do last=$line; done
mark=\${last%% *} last=\${last#* }
pid=\${last%% *} order=\${last#* }
"$WATCHDOG_RUNTIME" "$WATCHDOG_PROGRAM" ${watchdogArgument} "$order" && exit
exec 3>&2 2>/dev/null
[ /proc/self -ef /proc/$$ ] && proc=/proc || proc=/dev/null
having() { grep -l "$1" $proc/[0-9]*/"$2" | cut -d/ -f3; }
stop() { kill -STOP "$1" && for child in $(having "^PPid:.$1$" status); do stop "$child"; done; kill -KILL "$1"; }
[ -z "$mark" ] || kill -STOP $(having "$mark" environ)
[ "$pid" = - ] || stop "$pid"
[ -z "$mark" ] || for round in 1 2 3; do for each in $(having "$mark" environ); do stop "$each"; done; done
echo "$WATCHDOG_MESSAGE" >&3`;

export class Watchdog {
  #order: Order;
  #process: ChildProcess | undefined;
  readonly #onError: (error: Error) => void;

  /** @param onError is called if the watchdog cannot be started, as in a container without a shell. */
  constructor(name: string, mark: string, onError: (error: Error) => void) {
    this.#order = { lock: lockNamed(name), mark, grace: 0, killAt: 0 };
    this.#onError = onError;
    if (process.platform !== 'win32') this.#start();
  }

  /** Tells the watchdog the pid of the command. */
  watch(pid: number): void {
    this.#send({ pid, started: startOf(pid) });
  }

  /** The command gets `grace` milliseconds to end, but must be killed within `timeLeft` milliseconds from now. */
  setDeadline(timeLeft: number, grace: number): void {
    this.#send({ grace, killAt: Date.now() + timeLeft });
  }

  /** Ends the watchdog, and leaves all other processes running. */
  end(): void {
    if (this.#process?.pid) this.#process.removeAllListeners('exit').kill('SIGKILL');
  }

  #start(): void {
    this.#process = spawn('/bin/sh', ['-c', script], {
      // In a process group of its own, it survives a SIGKILL to dlock's group, which descendants may have left.
      detached: true,
      stdio: ['pipe', 'ignore', 'inherit'],
      env: {
        ...process.env,
        // If /bin/sh is bash, it reads these. After TMOUT seconds without a line, it would act as if dlock had died.
        TMOUT: undefined,
        SHELLOPTS: undefined,
        WATCHDOG_RUNTIME: process.execPath,
        WATCHDOG_PROGRAM: process.argv[1],
        WATCHDOG_MESSAGE: 'dlock: the watchdog has tried to kill the command, since dlock has died',
      },
    });
    this.#process.on('error', this.#onError);
    this.#process.once('exit', (_code, signal) => signal && this.#start());
    // A write fails if the watchdog was killed. Its replacement gets the whole order.
    this.#process.stdin?.on('error', () => {});
    this.#send({});
  }

  #send(changes: Partial<Order>): void {
    this.#order = { ...this.#order, ...changes };
    const { mark, pid = '-' } = this.#order;
    this.#process?.stdin?.write(`${mark} ${pid} ${JSON.stringify(this.#order)}\n`);
  }
}

/**
 * Stops the command of a dlock that has died. Runs in the second dlock, which the watchdog starts. Resolves to false if
 * the watchdog's shell must kill the command itself. The lock stays taken until its ttl has passed.
 */
export async function stopOrphans(order: string, messages: Messages): Promise<boolean> {
  // This check comes before any message, since a full stderr would delay the shell.
  if (!maySendSignals()) return false;
  const { lock, mark, pid, started, grace, killAt }: Order = JSON.parse(order);
  const tell = (text: string) => messages.write('error', `${lock}: ${text}`);
  tell('dlock has died; stopping the command');
  const root = pid ? { pid, isRunning: () => exists(pid) && startOf(pid) === started } : undefined;
  const tree = new ProcessTree(root, mark);
  await tree.stop(Math.min(grace, killAt - Date.now()));
  for (const warning of tree.warnings) tell(warning);
  await messages.flushed();
  return tree.warnings.length === 0 || !pid || !exists(pid);
}

/** Whether the runtime allows signals. On Deno, the dlock that the watchdog starts has no permissions. */
function maySendSignals(): boolean {
  try {
    return process.kill(process.ppid, 0);
  } catch (error) {
    // The system itself has refused, which only means that the shell has ended.
    return /^(EPERM|ESRCH)$/.test(Object(error).code);
  }
}

function exists(pid: number): boolean {
  try {
    return process.kill(pid, 0);
  } catch (error) {
    return (error as NodeJS.ErrnoException).code !== 'ESRCH';
  }
}
