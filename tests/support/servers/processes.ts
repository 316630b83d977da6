/** Starts servers as processes of this machine. */
import { once } from 'node:events';
import { chmodSync, readFileSync } from 'node:fs';
import { readdir, readFile } from 'node:fs/promises';
import type { Socket } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { execa } from 'execa';
import type { OwnServer } from '../servers.js';
import { remove, temporaryDirectory } from './directories.js';
import type { ServerKind } from './kinds.js';
import { comesUp, onFreePort } from './ports.js';

/** Whether the program exists, and the command succeeds. */
export async function works([program = '', ...args]: string[]): Promise<boolean> {
  return !(await execa(program, args, { reject: false, stdin: 'ignore' })).failed;
}

/** A program to run. */
export type Runnable = Pick<
  ServerKind,
  'program' | 'arguments' | 'isUp' | 'prepare' | 'folderIn'
> & {
  /** If the tests run as root, the program runs as this user, since some servers refuse to run as root. */
  user?: string;
  /**
   * Linux divides the processors among sessions first (autogroup). In a session of its own, the program can get as much
   * processor time as all processes of the tests together.
   */
  hasOwnSession?: boolean;
};

/** Each server runs in a directory of its own, so that servers share no files. */
export function startProcess(kind: Runnable, args: string[]): Promise<OwnServer> {
  return onFreePort(async (port) => {
    const folder = temporaryDirectory(kind.folderIn);
    if (kind.user) chmodSync(folder, 0o755);
    await kind.prepare?.(folder);
    const command = [kind.program, ...kind.arguments('127.0.0.1', port, folder), ...args];
    let server = await launch(kind, port, command, folder);
    const restart = async () => {
      await server.kill();
      server = await launch(kind, port, command, folder);
    };
    const stop = async () => {
      await server.kill();
      remove(folder);
    };
    return {
      port,
      freeze: () => server.freeze(),
      thaw: async () => server.thaw(),
      kill: () => server.kill(),
      restart,
      stop,
      [Symbol.asyncDispose]: stop,
    };
  });
}

/** @throws an Error with the output of the server if it does not start. */
async function launch(kind: Runnable, port: number, command: string[], folder: string) {
  const user = kind.user ? asUser(kind.user) : [];
  const tiePrefix = await tie();
  // Ctrl-C does not reach another session, so only a server that dies with this process may have one.
  const session = kind.hasOwnSession && tiePrefix.length > 0 ? ['setsid'] : [];
  const server = spawn([...user, ...tiePrefix, ...session, ...command], folder);
  const child = server.nodeChildProcess;
  let ended = false;
  child.once('exit', () => {
    ended = true;
  });
  const kill = async () => {
    if (ended) return;
    child.ref();
    server.kill('SIGKILL');
    await once(child, 'exit');
  };
  const isUp = () => kind.isUp(port, server.pid);
  if (!(await comesUp(isUp, async () => !ended))) {
    await kill();
    throw new Error(`${command.join(' ')} does not come up: ${(await server).all}`);
  }
  child.unref();
  for (const output of [server.stdout, server.stderr]) (output as unknown as Socket).unref();
  const freeze = async () => {
    server.kill('SIGSTOP');
    while (!ended && !(await hasStopped(Number(server.pid)))) await sleep(1);
  };
  return { kill, freeze, thaw: () => void server.kill('SIGCONT') };
}

/**
 * Whether a process has stopped. A signal reaches its threads one after another; on Linux, their states show when all
 * have stopped. A thread that has ended (Z, or no file) counts as stopped.
 */
export async function hasStopped(pid: number): Promise<boolean> {
  const threads = await readdir(`/proc/${pid}/task`).catch(() => []);
  const states = threads.map((id) => readFile(`/proc/${pid}/task/${id}/stat`, 'utf8'));
  return (await Promise.allSettled(states)).every(
    (state) => state.status === 'rejected' || /\) [TZ] /.test(state.value),
  );
}

/** The process ends with this one, even after a signal or while it is frozen, since SIGKILL always works. */
function spawn([program = '', ...args]: string[], cwd: string) {
  return execa(program, args, {
    all: true,
    cleanup: true,
    cwd,
    forceKillAfterDelay: false,
    killSignal: 'SIGKILL',
    reject: false,
    stdin: 'ignore',
  });
}

/** A prefix for a command that root should run as another user, without the TMPDIR of root. */
export function asUser(user: string): string[] {
  if (process.getuid?.() !== 0) return [];
  const setpriv = ['setpriv', '--reuid', existingUser(user), '--regid', '65534', '--init-groups'];
  return ['env', '--unset=TMPDIR', ...setpriv];
}

/** An unpacked package has not created its user. */
export function existingUser(user: string): string {
  return readFileSync('/etc/passwd', 'utf8').includes(`\n${user}:`) ? user : 'nobody';
}

let tied: Promise<string[]> | undefined;

/** A prefix for a command that should die with this process, even after SIGKILL. Works on Linux. */
function tie(): Promise<string[]> {
  const command = ['setpriv', '--pdeathsig', 'KILL'];
  tied ??= works(command.concat('true')).then((has) => (has ? command : []));
  return tied;
}
