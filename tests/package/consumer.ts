/**
 * A project outside the repository in which npm has installed the package from its tarball. The tests run and compile
 * code in it.
 */
import { copyFile, mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir, userInfo } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { acquire } from 'dlock-js';
import { FileStore } from 'dlock-js/file';
import { execa, type Options } from 'execa';

export const repository = fileURLToPath(new URL('../../', import.meta.url));

/** The fields of package.json that the tests use. */
export interface Manifest {
  readonly name: string;
  readonly version: string;
  readonly engines: { readonly node: string };
  readonly dependencies?: Record<string, string>;
  readonly optionalDependencies?: Record<string, string>;
  readonly bundleDependencies?: string[];
  readonly devDependencies: Record<string, string>;
  readonly peerDependencies: Record<string, string>;
  readonly peerDependenciesMeta: Record<string, { optional?: boolean }>;
  readonly exports: Record<string, string | Record<string, Record<string, string>>>;
}

export async function readManifest(folder: string): Promise<Manifest> {
  return JSON.parse(await readFile(join(folder, 'package.json'), 'utf8'));
}

/** The versions of all packages that the tests use, from the package.json of the root and of `tests/`. */
export async function testedVersions(): Promise<Record<string, string>> {
  const { devDependencies } = await readManifest(repository);
  const { dependencies } = await readManifest(join(repository, 'tests'));
  return { ...devDependencies, ...dependencies };
}

/** The subpaths as in an import: `dlock-js`, `dlock-js/redis`, ... */
export function specifiersOf({ name, exports }: Manifest): string[] {
  const modules = Object.keys(exports).filter((subpath) => subpath !== './package.json');
  return modules.map((subpath) => name + subpath.slice(1));
}

export class Consumer implements AsyncDisposable {
  readonly folder: string;
  /** The files that npm packed. */
  readonly packed: readonly string[];
  #compilations = 0;

  private constructor(folder: string, { packed }: Packed) {
    this.folder = folder;
    this.packed = packed;
  }

  /** Packs the build, and installs it with `dependencies` (name to version). */
  static async create(dependencies: Record<string, string> = {}): Promise<Consumer> {
    const { name } = await readManifest(repository);
    const folder = await mkdtemp(join(tmpdir(), `${name}-consumer-`));
    const packed = await pack(folder);
    const consumer = new Consumer(folder, packed);
    const all = { [name]: `file:./${packed.filename}`, ...dependencies };
    await consumer.write('package.json', { private: true, type: 'module', dependencies: all });
    await command(folder, 'npm', ['install', '--prefer-offline', '--no-audit', '--no-fund']);
    return consumer;
  }

  /** The installed package. */
  get installed(): string {
    return join(this.folder, 'node_modules', 'dlock-js');
  }

  /** Copies a file of the tests into the project. */
  async add(file: string, as: string): Promise<void> {
    await copyFile(join(repository, 'tests', file), join(this.folder, as));
  }

  async write(file: string, content: unknown): Promise<void> {
    const text = typeof content === 'string' ? content : JSON.stringify(content, null, 2);
    await writeFile(join(this.folder, file), text);
  }

  async read(file: string): Promise<string> {
    return readFile(join(this.folder, file), 'utf8');
  }

  /** Runs a file of the project, which must succeed and end by itself. Resolves to its output. */
  async run(
    file: string,
    { runtime = [process.execPath] as Runtime, args = [] as string[], timeout = 120_000 } = {},
  ) {
    const [program, ...words] = runtime;
    return command(this.folder, program, [...words, file, ...args], timeout);
  }

  /** Runs a file of `consumers/` in the project. */
  async runConsumer(
    script: string,
    options?: { runtime?: Runtime; args?: string[]; timeout?: number },
  ) {
    await this.add(`package/consumers/${script}`, script);
    return this.run(script, options);
  }

  /** Compiles with the TypeScript of the repository. Resolves to the paths of all files that it read. */
  async compile(
    files: string[],
    compilerOptions: Record<string, unknown>,
    compiler = 'tsc',
  ): Promise<string[]> {
    const options = { ...strictest, ...compilerOptions };
    this.#compilations += 1;
    const project = `tsconfig.${this.#compilations}.json`;
    await this.write(project, { compilerOptions: options, files });
    const args = ['-p', project, '--listFiles'];
    const printed = await command(this.folder, compiler, args).catch(complain);
    return printed.split('\n');
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await rm(this.folder, { recursive: true, force: true });
  }
}

/** Shows the errors of the compiler, without the long list of the files that it read. */
function complain(failure: Error & { stdout?: string }): never {
  const lines = failure.stdout?.split('\n').filter((line) => !line.startsWith('/'));
  throw new Error(lines?.join('\n') || failure.message, { cause: failure.name });
}

/** Strict settings, with which the declarations of all packages are checked as well. */
const strictest = {
  strict: true,
  exactOptionalPropertyTypes: true,
  noUncheckedIndexedAccess: true,
  skipLibCheck: false,
  target: 'ES2022',
  lib: ['ES2022'],
  types: ['node'],
  noEmit: true,
};

/** The command that runs a script: a program and its first arguments. The path of the script is appended. */
export type Runtime = readonly [program: string, ...words: string[]];

/** The oldest version of Node.js in the `engines` of package.json: `26.0.0`. */
const { engines } = await readManifest(repository);
export const oldestNode = `${engines.node.replace('>=', '')}.0.0`;

const found = new Map<string, Promise<Runtime>>();

/** Another version of Node.js, which npm installs. */
export function nodeOf(version: string): Promise<Runtime> {
  const runtime = found.get(version) ?? findNode(version);
  found.set(version, runtime);
  return runtime;
}

async function findNode(version: string): Promise<Runtime> {
  // Some versions of npx damage their cache if two of them install the same package at the same time.
  const turns = new FileStore(join(tmpdir(), `dlock-js-dist-${userInfo().uid}`));
  await using _turn = await acquire(turns, 'npx');
  const print = ['node', '-p', 'process.execPath'];
  const options = ['--yes', '--prefer-offline', '-p', `node@${version}`];
  return [await command(tmpdir(), 'npx', [...options, ...print]), '--expose-gc'];
}

/** All runtimes that the package supports. Bun and Deno are packages as well, listed in this folder's package.json. */
export const runtimes: Readonly<Record<string, () => Promise<Runtime>>> = {
  [`Node.js ${oldestNode}`]: () => nodeOf(oldestNode),
  [`Node.js ${process.versions.node}`]: async () => [process.execPath, '--expose-gc'],
  Bun: async () => ['bun', '--expose-gc'],
  Deno: async () => ['deno', 'run', '--allow-all', '--v8-flags=--expose-gc'],
};

interface Packed {
  readonly filename: string;
  readonly packed: readonly string[];
}

/** Packs the present build. The scripts of the package must not build it again. */
async function pack(folder: string): Promise<Packed> {
  const built = await readdir(join(repository, 'dist')).catch(() => []);
  if (built.length === 0) throw new Error('There is nothing in dist: run `npm run build` first');
  const options = ['--json', '--ignore-scripts', '--pack-destination', folder];
  const [tarball] = JSON.parse(await command(repository, 'npm', ['pack', ...options]));
  const files: { path: string }[] = tarball.files;
  const packed = files.map(({ path }) => path);
  return { filename: tarball.filename, packed };
}

/** Runs a command in `folder`, and resolves to its output. If it fails, the message of the error has all output. */
async function command(
  folder: string,
  file: string,
  args: string[],
  timeout = 300_000,
): Promise<string> {
  const options = {
    cwd: folder,
    preferLocal: true,
    localDir: fileURLToPath(new URL('.', import.meta.url)),
    stdin: 'ignore',
    timeout,
    // Without the variables by which the test runner controls its own child processes.
    env: {
      NODE_OPTIONS: undefined,
      NODE_PATH: undefined,
      NODE_TEST_CONTEXT: undefined,
      DENO_NO_UPDATE_CHECK: '1',
    },
  } satisfies Options;
  const { stdout } = await execa(file, args, options);
  return stdout;
}
