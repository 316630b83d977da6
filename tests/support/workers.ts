/**
 * Runs a TypeScript or JavaScript file in a process of its own, with a channel for messages. The file is compiled only
 * once, so that each process starts as fast as plain Node.js.
 */
import { type ChildProcess, type ForkOptions, fork } from 'node:child_process';
import { on, once } from 'node:events';
import { existsSync, mkdirSync } from 'node:fs';
import { basename, dirname, extname, join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { type BuildOptions, build, buildSync, type Plugin } from 'esbuild';
import { temporaryDirectory } from './servers/directories.js';

const workers = new Set<ChildProcess>();
process.once('exit', () => {
  for (const worker of workers) worker.kill('SIGKILL');
});
// The test runner sends SIGTERM to a file that takes too long. Exiting here kills the workers as well.
process.once('SIGTERM', () => process.exit(143));

export function startWorker(file: URL, ...args: string[]): ChildProcess {
  return forkWorker(file, args);
}

export function forkWorker(file: URL, args: string[], options: ForkOptions = {}): ChildProcess {
  return forkCompiled(compile(file), args, options);
}

export function forkCompiled(path: string, args: string[], options: ForkOptions): ChildProcess {
  const worker = fork(path, args, { execArgv: [], ...options });
  workers.add(worker);
  worker.once('exit', () => workers.delete(worker));
  return worker;
}

const inboxes = new WeakMap<ChildProcess, AsyncIterator<unknown[]>>();

/**
 * Resolves to the next message of a worker, and rejects if the worker ends without one. From the first call on, no
 * message is lost, even if two arrive together.
 */
export async function nextMessage<T = unknown>(worker: ChildProcess): Promise<T> {
  const inbox = inboxes.get(worker) ?? on(worker, 'message', { close: ['disconnect'] });
  inboxes.set(worker, inbox);
  const { done, value } = await inbox.next();
  if (done) throw new Error(`the worker ended with ${await ended(worker)}, and sent no message`);
  return value[0] as T;
}

/** Resolves to the exit code, or the signal, of a worker. */
export async function ended(worker: ChildProcess): Promise<number | NodeJS.Signals> {
  if (worker.exitCode === null && worker.signalCode === null) await once(worker, 'exit');
  return worker.exitCode ?? worker.signalCode ?? NaN;
}

const compiled = new Map<string, string>();

/** Compiles a file, and returns the path of the result, which is deleted when this process exits. */
export function compile(file: URL): string {
  const source = fileURLToPath(file);
  const path = compiled.get(source) ?? bundle(source);
  compiled.set(source, path);
  return path;
}

function bundle(source: string): string {
  const { options, path } = buildOf(source);
  buildSync(options);
  return path;
}

/** The same as `compile`, with plugins of esbuild, which may change the sources. */
export async function compileWith(file: URL, plugins: Plugin[]): Promise<string> {
  const { options, path } = buildOf(fileURLToPath(file));
  await build({ ...options, plugins });
  return path;
}

function buildOf(source: string): { options: BuildOptions; path: string } {
  const home = packageOf(source);
  const cache = join(home, 'node_modules/.cache');
  mkdirSync(cache, { recursive: true });
  // Files in this directory find the same packages as the source.
  const directory = temporaryDirectory(cache);
  const name = basename(source, extname(source));
  const options: BuildOptions = {
    entryPoints: { [name]: source },
    outdir: directory,
    outExtension: { '.js': '.mjs' },
    bundle: true,
    packages: 'external',
    // Modules that the source imports dynamically must not be loaded at the start.
    splitting: true,
    format: 'esm',
    platform: 'node',
    target: 'node26',
    tsconfig: join(home, 'tsconfig.json'),
  };
  return { options, path: join(directory, `${name}.mjs`) };
}

/** Compiles a module of `tests/support`, and returns a URL that plain Node.js can import. */
export function built(module: string): string {
  return pathToFileURL(compile(new URL(`${module}.ts`, import.meta.url))).href;
}

/** The directory of the package to which the source belongs. */
function packageOf(source: string): string {
  let directory = dirname(source);
  while (!existsSync(join(directory, 'package.json'))) directory = dirname(directory);
  return directory;
}
