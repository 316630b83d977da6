/** Builds the released versions from the git history. Their data and programs must keep working. */

import { dirname, join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import type * as today from 'dlock-js';
import type { FileStore } from 'dlock-js/file';
import type { MemcacheStore } from 'dlock-js/memcache';
import type { RedisStore } from 'dlock-js/redis';
import { build } from 'esbuild';
import { execa } from 'execa';
import { temporaryDirectory } from './servers/directories.js';
import { skipUnlessRequired } from './servers/install.js';

const root = fileURLToPath(new URL('../../', import.meta.url));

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
};

/** Undefined if the git history does not contain it. In CI, that is an error. */
export async function loadReleased<Stores = { MemcacheStore: typeof MemcacheStore }>(
  { commit, stores } = releases['1.0.0-rc.1'],
): Promise<(Version & Stores) | undefined> {
  const folder = await sourcesOf(commit);
  if (!folder) return undefined;
  const files = ['index.ts', ...stores.map((file) => `stores/${file}`)];
  const outfile = join(folder, 'released.mjs');
  await build({
    stdin: {
      contents: files.map((file) => `export * from './src/${file}';`).join('\n'),
      resolveDir: folder,
    },
    outfile,
    bundle: true,
    platform: 'node',
    format: 'esm',
    target: 'node20.11',
  });
  return import(pathToFileURL(outfile).href);
}

/** Builds the command of d52b67e, which has all stores, beside that of today. Undefined as above. */
export async function buildReleasedCommand(cli: string): Promise<string | undefined> {
  const folder = await sourcesOf('d52b67e');
  if (!folder) return undefined;
  const outfile = join(dirname(cli), 'released.js');
  const entryPoints = [join(folder, 'src/cli/main.ts')];
  await build({
    entryPoints,
    outfile,
    bundle: true,
    packages: 'external',
    platform: 'node',
    format: 'esm',
    target: 'node20.11',
  });
  return outfile;
}

async function sourcesOf(commit: string): Promise<string | undefined> {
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

/** The reason for skipping tests that need the released version. */
export const whyNotReleased =
  'the git history here lacks the released version: run git fetch --unshallow, or clone the repository';
