/** Builds released versions from the git history. CONTRIBUTING.md says what the current code promises them. */

import { mkdirSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import type * as today from 'dlock-js';
import type { FileStore } from 'dlock-js/file';
import type { MemcacheStore } from 'dlock-js/memcache';
import type { MysqlStore } from 'dlock-js/mysql';
import type { openStore } from 'dlock-js/open';
import type { PostgresStore } from 'dlock-js/postgres';
import type { RedisStore } from 'dlock-js/redis';
import type { schedule } from 'dlock-js/schedule';
import { build } from 'esbuild';
import { execa } from 'execa';
import { temporaryDirectory } from './servers/directories.js';
import { skipUnlessRequired } from './servers/install.js';

/** The commit or tag of the last release, 2.0.0. Only this version runs beside the current code. */
const lastRelease = '5f9cf36';

/**
 * The first release of each format of the stored data, with what that format has added. These versions only write data,
 * which the current code reads.
 */
export const formats = [
  { format: 1, commit: 'b9411dd' }, // 1.0.0-rc.1
  { format: 2, commit: 'd52b67e' }, // a later build of 1.0.0-rc.1: MongoDB, DynamoDB, queues in Memcached and MySQL
  { format: 3, commit: 'e746265' }, // 1.0.0-rc.2: owner records, marks of broken locks, periods of `schedule`
  { format: 4, commit: '0c1a324' }, // 1.0.0: intervals, and the records of a job
  { format: 5, commit: 'e0237c7' }, // 1.6.0: tokens that end in `d10c`
  { format: 6, commit: '5f9cf36' }, // 2.0.0: lifetimes on Memcached, moves on etcd, the record `queued`
];

const root = fileURLToPath(new URL('../../', import.meta.url));
const buildOptions = {
  bundle: true,
  packages: 'external',
  platform: 'node',
  format: 'esm',
  target: 'node26',
} as const;

/** The exports of a module from `buildLibrary`. */
export type Library = typeof today & {
  openStore: typeof openStore;
  schedule: typeof schedule;
  FileStore: typeof FileStore;
  MemcacheStore: typeof MemcacheStore;
  MysqlStore: typeof MysqlStore;
  PostgresStore: typeof PostgresStore;
  RedisStore: typeof RedisStore;
};

const library = `
  export * from './src/index.ts';
  export { openStore } from './src/open/index.ts';
  export { schedule } from './src/schedule/index.ts';
  export { FileStore } from './src/stores/file/index.ts';
  export { MemcacheStore } from './src/stores/memcache/index.ts';
  export { MysqlStore } from './src/stores/mysql/index.ts';
  export { PostgresStore } from './src/stores/postgres/index.ts';
  export { RedisStore } from './src/stores/redis/index.ts';`;

/** Before format 3, there was no `schedule`, and only the command could open a URL. */
const libraryWithoutOpenStore = `
  import { storeNamedBy } from './src/cli/store.ts';
  export * from './src/index.ts';
  export const openStore = (store) => storeNamedBy({ store }).open();`;

/** Builds a checkout into one module, and returns its URL. */
export async function buildLibrary(checkout = root, contents = library): Promise<string> {
  // A module in this directory finds the clients of all stores.
  const cache = join(root, 'tests/node_modules/.cache');
  mkdirSync(cache, { recursive: true });
  const outfile = join(temporaryDirectory(cache), 'library.mjs');
  await build({ ...buildOptions, stdin: { contents, resolveDir: checkout }, outfile });
  return pathToFileURL(outfile).href;
}

/** Calls `buildLibrary` for the last release. Undefined if the git history does not contain it. */
export async function buildLastRelease(): Promise<string | undefined> {
  const folder = await sourcesOf(lastRelease);
  return folder && buildLibrary(folder);
}

/** Undefined if the git history does not contain it. */
export async function loadLastRelease(): Promise<Library | undefined> {
  const url = await buildLastRelease();
  return url === undefined ? undefined : import(url);
}

/** Calls `buildLibrary` for one of the `formats`. Undefined if the git history does not contain it. */
export async function buildFirstRelease({
  format,
  commit,
}: (typeof formats)[number]): Promise<string | undefined> {
  const folder = await sourcesOf(commit);
  return folder && buildLibrary(folder, format < 3 ? libraryWithoutOpenStore : library);
}

/** Builds the command of the last release, beside that of today. Undefined if the git history does not contain it. */
export async function buildReleasedCommand(cli: string): Promise<string | undefined> {
  const folder = await sourcesOf(lastRelease);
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
