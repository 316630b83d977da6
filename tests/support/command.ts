/** Runs the `dlock` command, built from its sources, in real processes and with real stores. */
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { existsSync } from 'node:fs';
import { mkdir, mkdtemp, readFile, rename, rm, symlink, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before } from 'node:test';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { build } from 'esbuild';
import { execa, type Options, type Result } from 'execa';
import { eventually } from '../../src/testing/fixture.js';

export const root = fileURLToPath(new URL('../../', import.meta.url));
/** A temporary directory, deleted after the tests. */
export let home: string;
/** The path of the command, as one file that tests may copy. */
export let cli: string;
/** The entry point of the package, which loads `cli`. */
export let entryPoint: string;

before(async () => {
  home = await mkdtemp(join(tmpdir(), 'dlock-cli-'));
  await writeFile(join(home, 'package.json'), '{"type":"module"}');
  await symlink(join(root, 'node_modules'), join(home, 'node_modules'));
  const outdir = join(home, 'tests/command');
  [cli, entryPoint] = [join(outdir, 'main.js'), join(outdir, 'start.js')];
  await build({
    ...common,
    entryPoints: [join(root, 'src/cli/main.ts'), join(root, 'src/cli/start.ts')],
    outdir,
    external: ['./main.js'],
    packages: 'external',
  });
  await symlink(join(root, 'tests/node_modules'), join(home, 'tests/node_modules'));
  await symlink(await bundledClients(), join(home, 'tests/command/node_modules'));
});

const common = { bundle: true, platform: 'node', format: 'esm', target: 'node26' } as const;

/** A directory with the clients that load slowly. All test files share it, until the dependencies change. */
async function bundledClients(): Promise<string> {
  const hash = createHash('sha256')
    .update(await readFile(join(root, 'package-lock.json')))
    .update(await readFile(fileURLToPath(import.meta.url)));
  const cached = join(root, 'node_modules/.cache', `dlock-clients-${hash.digest('hex')}`);
  if (existsSync(cached)) return cached;
  const draft = `${cached}-${process.pid}`;
  await mkdir(draft, { recursive: true });
  await Promise.all(['redis', 'memcache-client'].map((client) => bundleClient(client, draft)));
  await rename(draft, cached).catch((error) => {
    // Another test file may have built it meanwhile.
    if (!existsSync(cached)) throw error;
    return rm(draft, { recursive: true });
  });
  return cached;
}

/** Bundles a client into one file. Loading its hundreds of files would take longer than a short command runs. */
async function bundleClient(name: string, modules: string): Promise<void> {
  const folder = join(modules, name);
  const names = Object.keys(await import(name)).filter((each) => /^[a-z]\w*$/i.test(each));
  const exported = names.filter((each) => each !== 'default').join();
  await build({
    ...common,
    stdin: { contents: `export { ${exported} } from '${name}'`, resolveDir: root },
    outfile: join(folder, 'index.js'),
    banner: {
      js: "import { createRequire } from 'node:module'; const require = createRequire(import.meta.url);",
    },
  });
  const manifest = { name, type: 'module', exports: './index.js' };
  await writeFile(join(folder, 'package.json'), JSON.stringify(manifest));
}

after(() => rm(home, { recursive: true, force: true }));

let counter = 0;
/** A new path, below the temporary directory. */
export const fresh = (what: string) => join(home, `${what}-${++counter}`);
export const fileStore = () => pathToFileURL(fresh('store')).href;

/** The `skip` option of tests that need /proc, or the tools of util-linux and GNU. */
export const needsLinux = process.platform !== 'linux' && 'it needs Linux';

/** A shell script that runs until the test calls `finish`. */
export function blockingScript() {
  const file = fresh('finish');
  const script = `while test -d ${home} && ! test -e ${file}; do sleep 0.1; done`;
  return { script, finish: () => writeFile(file, '') };
}

export interface How {
  store?: string | undefined;
  env?: NodeJS.ProcessEnv;
  stdio?: Exclude<Options, { encoding: string }>['stdio'];
  /** Another build of the command. */
  program?: string | undefined;
}

/** Starts dlock. An exit code other than 0 does not reject. */
export function dlock(
  args: string[],
  { store = fileStore(), env = {}, stdio = 'pipe', program = cli }: How = {},
) {
  return execa(process.execPath, [program, ...args], {
    env: { DLOCK_STORE: store, ...env },
    reject: false,
    stripFinalNewline: false,
    stdio,
  });
}

/** The output of `dlock --status --json`. */
export async function statusOf(args: string[], how: How) {
  const { exitCode, stdout, stderr } = await dlock(['--status', '--json', ...args], how);
  assert.equal(exitCode, 0, `${stderr}`);
  return JSON.parse(`${stdout}`);
}

/** Starts dlock, and resolves once its command is running. */
export async function running(options: string[], script: string, how: How = {}) {
  const ready = fresh('ready');
  const started = dlock([...options, '--', 'sh', '-c', `echo $$ > ${ready}; ${script}`], how);
  await eventually('the command runs', async () => (await lines(ready)).length > 0, 60_000);
  return { started, command: Number((await lines(ready))[0]) };
}

/** Returns a function that waits until dlock has written a text to stderr. Call it right after starting dlock. */
export function listenTo(started: { stderr: NodeJS.ReadableStream | null }) {
  let said = '';
  started.stderr?.on('data', (data) => {
    said += data;
  });
  return (text: string) => eventually(`dlock says "${text}"`, () => said.includes(text), 120_000);
}

/**
 * A script with three processes that ignore SIGTERM: the command, a child without the environment, and a daemon.
 * `survivors` is a command that prints those that still run.
 */
export function stubbornScript() {
  const pids = fresh('pids');
  const note = `echo $! >> ${pids}`;
  const children = `env -i sleep 120 & ${note}; (setsid sleep 120 & ${note})`;
  const states = `for pid in $(cat ${pids}); do grep -sv ') [ZX]' /proc/$pid/stat; done; true`;
  return {
    script: `trap "" TERM; exec >&- 2>&-; ${children}; echo $$ >> ${pids}; exec sleep 120`,
    ready: () => eventually('all three run', async () => (await lines(pids)).length === 3, 60_000),
    survivors: ['sh', '-c', states],
  };
}

export async function lines(file: string): Promise<string[]> {
  const text = await readFile(file, 'utf8').catch(() => '');
  return text.split('\n').slice(0, -1);
}

export const alive = (pid: number) => {
  try {
    return process.kill(pid, 0);
  } catch {
    return false;
  }
};

/** Asserts that dlock has written exactly one line, which begins with its name and matches the pattern. */
export function assertLine(outcome: Pick<Result, 'stderr'>, pattern: RegExp): void {
  const text = String(outcome.stderr);
  assert.match(text, /^dlock: [^\n]*\n$/);
  assert.match(text, pattern);
}
