/** Lists the processes of this machine. */
import { spawnSync } from 'node:child_process';
import { readdirSync, readFileSync, readlinkSync } from 'node:fs';
import { constants } from 'node:os';

export interface Process {
  readonly pid: number;
  readonly parent: number;
  /**
   * The start time, in a format of the system. It distinguishes processes that got the same pid one after the other.
   */
  readonly started: string;
}

/**
 * All running processes, without zombies. Undefined if the system does not list its processes, or if this process
 * is missing from the list.
 */
export function listProcesses(): Process[] | undefined {
  const all = process.platform === 'linux' ? listProc() : listByPs();
  return all.some(({ pid }) => pid === process.pid) ? all : undefined;
}

/** Lists the processes on Linux, from /proc. Empty if /proc is hidden, or belongs to another PID namespace. */
export function listProc(): Process[] {
  try {
    if (readlinkSync('/proc/self') !== `${process.pid}`) return [];
    return readdirSync('/proc')
      .filter((entry) => /^\d+$/.test(entry))
      .flatMap((pid) => parseStat(Number(pid), read(`/proc/${pid}/stat`)));
  } catch {
    return [];
  }
}

/** When a process started, in hundredths of a second since boot. Undefined if it has ended, and outside Linux. */
export function startOf(pid: number): string | undefined {
  return parseStat(pid, read(`/proc/${pid}/stat`))[0]?.started;
}

/** The time since Linux booted, in hundredths of a second, like the start times of processes. NaN on other systems. */
export function uptime(): number {
  return Math.round(Number.parseFloat(read('/proc/uptime')) * 100);
}

/** The id of the group of a process. Undefined if the system does not tell it. */
export function groupOf(pid: number): string | undefined {
  if (process.platform === 'linux') return fieldsOf(read(`/proc/${pid}/stat`))[2];
  const { stdout } = spawnSync('ps', ['-o', 'pgid=', '-p', `${pid}`], { encoding: 'utf8' });
  return stdout?.trim() || undefined;
}

/** Whether a process ignores a signal, as one under `nohup` ignores SIGHUP. False on systems other than Linux. */
export function ignores(pid: number, signal: NodeJS.Signals): boolean {
  const ignored = Number(fieldsOf(read(`/proc/${pid}/stat`))[30]);
  return (ignored & (1 << (constants.signals[signal] - 1))) !== 0;
}

/**
 * The fields of /proc/PID/stat that follow the program's name, which is in parentheses and may contain any character.
 * proc(5) describes them.
 */
function fieldsOf(stat: string): string[] {
  return stat.slice(stat.lastIndexOf(')') + 2).split(' ');
}

function parseStat(pid: number, stat: string): Process[] {
  const fields = fieldsOf(stat);
  const [state, parent, started] = [fields[0], fields[1], fields[19]];
  if (!state || !parent || !started || /[ZX]/.test(state)) return [];
  return [{ pid, parent: Number(parent), started }];
}

/** Lists the processes with `ps`, for Unix systems other than Linux. */
export function listByPs(): Process[] {
  const columns = ['pid=', 'ppid=', 'stat=', 'lstart='].flatMap((column) => ['-o', column]);
  const { stdout } = spawnSync('ps', ['-A', ...columns], { encoding: 'utf8' });
  return (stdout ?? '').split('\n').flatMap((line) => {
    const [, pid, parent, state, started] = /^\s*(\d+)\s+(\d+)\s+(\S+)\s+(.*)$/.exec(line) ?? [];
    if (!pid || !parent || !started || state?.startsWith('Z')) return [];
    return [{ pid: Number(pid), parent: Number(parent), started }];
  });
}

/**
 * Sorts processes so that each parent comes before its children. The order of the pids does not show this, since
 * the system starts again with low pids after the highest one.
 */
export function parentsFirst(processes: readonly Process[]): Process[] {
  const remaining = new Map(processes.map((each) => [each.pid, each]));
  const ordered: Process[] = [];
  for (const each of processes) {
    const ancestry: Process[] = [];
    for (let next: Process | undefined = each; next && remaining.delete(next.pid);) {
      ancestry.unshift(next);
      next = remaining.get(next.parent);
    }
    ordered.push(...ancestry);
  }
  return ordered;
}

/**
 * The words of an environment variable that a process was started with. Empty on systems other than Linux, and for
 * the processes of other users.
 */
export function readProcessEnv(pid: number, variable: string): string[] {
  if (process.platform !== 'linux') return [];
  const environment = read(`/proc/${pid}/environ`).split('\0');
  const entry = environment.find((each) => each.startsWith(`${variable}=`));
  return entry?.slice(variable.length + 1).split(' ') ?? [];
}

/** Empty if the file does not exist, or may not be read. */
function read(path: string): string {
  try {
    return readFileSync(path, 'utf8');
  } catch {
    return '';
  }
}

/** The chosen processes and their descendants. */
export function withDescendants(
  all: readonly Process[],
  isChosen: (each: Process) => boolean,
): Set<Process> {
  const family = new Set(all.filter(isChosen));
  const pids = new Set([...family].map(({ pid }) => pid));
  // Add children until there are no more.
  for (let size = -1; size !== family.size;) {
    size = family.size;
    for (const each of all) {
      if (pids.has(each.parent)) family.add(each);
      if (family.has(each)) pids.add(each.pid);
    }
  }
  return family;
}
