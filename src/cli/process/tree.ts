/**
 * The command and all processes that it started. They share dlock's process group, which may also contain the
 * script or pipeline that started dlock, so the whole group cannot be signalled. Instead they are found in two
 * ways: as descendants of the command, and by a mark in their environment. The mark also finds processes whose
 * parent has ended, which are no longer descendants.
 */
import { type Moment, now, pause } from '../../base/time/clock.js';
import { growingPauses } from '../../base/time/pauses.js';
import {
  groupOf,
  ignores,
  listProcesses,
  type Process,
  parentsFirst,
  readProcessEnv,
  startOf,
  withDescendants,
} from './list.js';

/**
 * The variable that holds the marks by which dlock finds a command's processes: one for each dlock
 * around a process, the outermost first.
 */
export const markVariable = 'DLOCK_RUN';

/** The process of the command itself. */
export interface Root {
  readonly pid: number;
  /** While this returns true, the system cannot have given the pid to another process. */
  isRunning(): boolean;
}

/** How long the system may take to remove killed processes from its list, in milliseconds. */
const reapTime = 1_000;

export class ProcessTree {
  readonly #mark: string;
  /** The start times of all processes found so far, by pid. */
  readonly #known = new Map<number, string>();
  readonly #root: Root | undefined;
  readonly #listAll: typeof listProcesses;
  /** The ids of processes that dlock has no permission to signal. */
  readonly notPermitted = new Set<number>();
  /** False once the system did not list its processes. Some processes may then have got no signal. */
  #isListed = true;
  /** The processes of this tree that the latest search found. */
  #found: Process[] = [];
  #sparedFrom = Infinity;
  /** The start times of the processes that the latest search has spared, by pid. Their children are spared, too. */
  #spared = new Map<number, string>();

  /** @param mark the last word of {@link markVariable} in the environment of the command. */
  constructor(root: Root | undefined, mark: string, listAll = listProcesses) {
    this.#root = root;
    this.#mark = mark;
    this.#listAll = listAll;
  }

  /** Messages about the processes that may have survived `stop`. */
  get warnings(): string[] {
    const unlisted =
      'the system does not list its processes; what the command started may still run';
    const pids = [...this.notPermitted].join(', ');
    return [
      ...(this.#isListed ? [] : [unlisted]),
      ...(pids ? [`no permission to stop process ${pids}; it may still run`] : []),
    ];
  }

  /**
   * Records the processes of this tree. Otherwise, a process without the mark is not found once its parent has ended.
   */
  remember(): void {
    this.#list();
  }

  /**
   * Processes that start from this time on belong to the tree only as long as their parent does. That spares a service
   * which a script's trap starts. Once `stop` has sent a signal, no further service is spared. A process that a child of
   * the command starts after the signal, and does not wait for, looks like such a service, and also runs on without the
   * lock.
   *
   * @param started in hundredths of a second since Linux booted. NaN spares no process.
   */
  spareFrom(started: number): void {
    this.#sparedFrom = started;
  }

  /**
   * Keeps all processes of the latest search in the tree, even if they started after the time of `spareFrom`. A
   * script's trap starts a worker, and a second signal ends the script: without this, the worker would be spared like a
   * service.
   */
  keepFound(): void {
    this.#keep(this.#found);
  }

  /** Sends SIGTERM to all processes, and SIGKILL to those that still run after `grace` milliseconds. */
  async stop(grace: number): Promise<void> {
    const end = now() + grace;
    this.#signalAll(['SIGTERM', 'SIGCONT'], end);
    if (await this.#haveEnded(end)) return;
    // On a busy machine, listing all processes can take longer than the lease lasts. So kill the known ones first.
    for (const [pid, started] of this.#known) {
      if (startOf(pid) === started) this.#signal(pid, 'SIGKILL');
    }
    this.#signalAll(['SIGKILL']);
    await this.#haveEnded(now() + reapTime, () => this.#signalAll(['SIGKILL']));
  }

  /**
   * Waits until all processes have ended, after `signal` was sent to dlock's group. A process that got the signal may
   * be cleaning up, which a second signal would cut short. A process that has left the group or ignores the signal gets
   * SIGTERM, once it has no parent that could stop it.
   *
   * @param grace how long to spare a process that ignores the signal, since some do that while they clean up.
   * @param onWait is called with the remaining pids if the wait takes long.
   */
  async drain(
    signal: NodeJS.Signals,
    grace: number,
    onWait: (pids: number[]) => void,
  ): Promise<void> {
    const group = groupOf(process.pid);
    const graceEnd = now() + grace;
    const orphans = new Set<number>();
    let pids: number[] = [];
    const signalOrphans = (running: readonly Process[]) => {
      pids = running.map(({ pid }) => pid);
      for (const { pid, parent } of running) {
        if (pids.includes(parent) || orphans.has(pid)) continue;
        const hasLeft = groupOf(pid) !== group;
        if (!hasLeft && now() < graceEnd) continue;
        orphans.add(pid);
        if (hasLeft || ignores(pid, signal)) {
          this.#keep(withDescendants(running, (each) => each.pid === pid));
          this.#signal(pid, 'SIGTERM');
        }
        this.#signal(pid, 'SIGCONT');
      }
    };
    if (await this.#haveEnded(now() + reapTime, signalOrphans)) return;
    onWait(pids);
    await this.#haveEnded(Infinity, signalOrphans);
  }

  /**
   * Signals each process of the tree. Searches repeatedly, since a process may start a child before its signal arrives.
   * Stops at `end`: on a busy machine, each search takes long, and processes that ignore SIGTERM can go on starting
   * others.
   */
  #signalAll(signals: readonly NodeJS.Signals[], end = Infinity): void {
    const signalled = new Set<number>();
    for (let round = 0; round === 0 || (round < 20 && now() < end); round++) {
      const others = this.#list().filter(({ pid }) => !signalled.has(pid));
      if (others.length === 0) return;
      this.#keep(others);
      // Spare no further process: a worker may start a child just before its signal, or because of it.
      this.#sparedFrom = Infinity;
      for (const { pid } of others) {
        signalled.add(pid);
        for (const signal of signals) this.#signal(pid, signal);
      }
    }
  }

  #keep(processes: Iterable<Process>): void {
    for (const { pid, started } of processes) this.#known.set(pid, started);
  }

  #signal(pid: number, signal: NodeJS.Signals): void {
    try {
      process.kill(pid, signal);
    } catch (error) {
      // The process may also have ended, or the system may lack this signal: Windows has no SIGCONT.
      if ((error as NodeJS.ErrnoException).code === 'EPERM') this.notPermitted.add(pid);
    }
  }

  /** Polls until all processes have ended, or until `end`. Calls `onPoll` before each pause. */
  async #haveEnded(end: Moment, onPoll = (_running: readonly Process[]) => {}): Promise<boolean> {
    const pauses = growingPauses(5, 100);
    for (let start = now(); start < end; start = now()) {
      const running = this.#list();
      if (running.length === 0) return true;
      // If listing takes long, because the machine is busy or has many processes, poll less often.
      const ms = Math.max(pauses.next().value, 4 * (now() - start));
      onPoll(running);
      await pause(Math.min(ms, end - now()));
    }
    return false;
  }

  /** All processes of the machine, as far as the system lists them, and always the command itself. */
  #listMachine(): Process[] {
    const listed = this.#listAll();
    if (!listed) this.#isListed = false;
    const all = listed ?? [];
    if (!this.#root?.isRunning()) return all;
    const { pid } = this.#root;
    if (all.some((each) => each.pid === pid)) return all;
    return [{ pid, parent: process.pid, started: '' }, ...all];
  }

  /**
   * The running processes of this tree, parents first. If a child were signalled first, its shell could still see
   * it end, and print a message or start the next command.
   */
  #list(): Process[] {
    const all = this.#listMachine();
    const root = this.#root?.isRunning() ? this.#root.pid : undefined;
    const isKnown = ({ pid, started }: Process) => pid === root || this.#known.get(pid) === started;
    const isMarked = ({ pid }: Process) => readProcessEnv(pid, markVariable).includes(this.#mark);
    const isLate = ({ started }: Process) => Number(started) >= this.#sparedFrom;
    const wasSpared = ({ pid, started }: Process) => this.#spared.get(pid) === started;
    const late = withDescendants(all, (each) => isLate(each) || wasSpared(each));
    const tree = withDescendants(
      all,
      (each) => isKnown(each) || (!late.has(each) && isMarked(each)),
    );
    const spared = [...late].filter((each) => !tree.has(each));
    this.#spared = new Map(spared.map(({ pid, started }) => [pid, started]));
    this.#found = parentsFirst([...tree]);
    this.#keep(this.#found.filter((each) => !late.has(each)));
    return this.#found;
  }
}
