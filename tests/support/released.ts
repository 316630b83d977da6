/** Builds the released versions from the git history. Their data and programs must keep working. */

import { mkdirSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import type * as today from 'dlock-js';
import type { FileStore } from 'dlock-js/file';
import type { MemcacheStore } from 'dlock-js/memcache';
import type { openStore } from 'dlock-js/open';
import type { RedisStore } from 'dlock-js/redis';
import type { schedule } from 'dlock-js/schedule';
import { build } from 'esbuild';
import { execa } from 'execa';
import { temporaryDirectory } from './servers/directories.js';
import { skipUnlessRequired } from './servers/install.js';

const root = fileURLToPath(new URL('../../', import.meta.url));
const buildOptions = {
  bundle: true,
  packages: 'external',
  platform: 'node',
  format: 'esm',
  target: 'node20.11',
} as const;

export type Version = typeof today & {
  FileStore: typeof FileStore;
  RedisStore: typeof RedisStore;
};

const indexFiles = ['file/index.ts', 'memcache/index.ts', 'redis/index.ts'];

/** The released versions whose library the tests load: the commit or tag, and the files of three stores below `src/stores/`. */
export const releases = {
  '1.0.0-rc.1': { commit: 'b9411dd', stores: ['file/file.ts', 'memcache.ts', 'redis/redis.ts'] },
  '1.0.0-rc.2': { commit: 'e746265', stores: indexFiles },
  '1.0.0': { commit: '0c1a324', stores: indexFiles },
  '1.1.0': { commit: 'd499e92', stores: indexFiles },
  '1.2.0': { commit: '0c660cd', stores: indexFiles },
  '1.3.0': { commit: 'c8fdef0', stores: indexFiles },
  '1.4.0': { commit: 'e9160d1', stores: indexFiles },
  '1.5.0': { commit: 'd0ea34d', stores: indexFiles },
  '1.6.0': { commit: 'e0237c7', stores: indexFiles },
  '1.7.0': { commit: '5c1cad1', stores: indexFiles },
};

/** Undefined if the git history does not contain it. In CI, that is an error. */
export async function loadReleased<Stores = { MemcacheStore: typeof MemcacheStore }>(
  { commit, stores } = releases['1.0.0-rc.1'],
): Promise<(Version & Stores) | undefined> {
  const folder = await sourcesOf(commit);
  if (!folder) return undefined;
  const files = ['index.ts', ...stores.map((file) => `stores/${file}`)];
  return import(await bundle(folder, files, folder));
}

/** The exports of a module from `buildLibrary`. */
export type Library = typeof today & { openStore: typeof openStore; schedule: typeof schedule };

/** Builds the core, `openStore` and `schedule` of a checkout into one module, and returns its URL. */
export function buildLibrary(checkout = root): Promise<string> {
  // A module in this directory finds the clients of all stores.
  const cache = join(root, 'tests/node_modules/.cache');
  mkdirSync(cache, { recursive: true });
  return bundle(
    checkout,
    ['index.ts', 'open/index.ts', 'schedule/index.ts'],
    temporaryDirectory(cache),
  );
}

/** Calls `buildLibrary` for the last of the `releases`. Undefined if the git history does not contain it. */
export async function buildLastRelease(): Promise<string | undefined> {
  const folder = await sourcesOf(`${Object.values(releases).at(-1)?.commit}`);
  return folder && buildLibrary(folder);
}

async function bundle(checkout: string, files: string[], outdir: string): Promise<string> {
  const outfile = join(outdir, 'library.mjs');
  const contents = files.map((file) => `export * from './src/${file}';`).join('\n');
  await build({ ...buildOptions, stdin: { contents, resolveDir: checkout }, outfile });
  return pathToFileURL(outfile).href;
}

/** Builds the command of d52b67e, which has all stores, beside that of today. Undefined if the history lacks it. */
export async function buildReleasedCommand(cli: string): Promise<string | undefined> {
  const folder = await sourcesOf('d52b67e');
  if (!folder) return undefined;
  const outfile = join(dirname(cli), 'released.js');
  const entryPoints = [join(folder, 'src/cli/main.ts')];
  await build({ ...buildOptions, entryPoints, outfile });
  return outfile;
}

/** Unpacks the sources of a commit into a temporary directory. Undefined if the git history does not contain it. */
export async function sourcesOf(commit: string): Promise<string | undefined> {
  const found = await execa('git', ['cat-file', '-e', `${commit}^{commit}`], {
    cwd: root,
    reject: false,
  });
  if (found.failed) {
    skipUnlessRequired(whyNotReleased);
    return undefined;
  }
  const folder = temporaryDirectory();
  const unpack = `git archive ${commit} src package.json | tar -x -C "$1"`;
  await execa('sh', ['-c', unpack, 'sh', folder], { cwd: root });
  return folder;
}

/** The reason for skipping tests that need a released version. */
export const whyNotReleased =
  'the git history here lacks the released version: run git fetch --unshallow, or clone the repository';
