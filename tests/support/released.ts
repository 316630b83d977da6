/** Builds the released version from the git history. Its data and programs must keep working. */
import { join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import type * as today from 'dlock-js';
import type { FileStore } from 'dlock-js/file';
import type { MemcacheStore } from 'dlock-js/memcache';
import type { RedisStore } from 'dlock-js/redis';
import { build } from 'esbuild';
import { execa } from 'execa';
import { temporaryDirectory } from './servers/directories.js';

const root = fileURLToPath(new URL('../../', import.meta.url));
const commit = 'b9411dd';

export type Version = typeof today & {
  FileStore: typeof FileStore;
  RedisStore: typeof RedisStore;
};

/** Undefined if the git history does not contain it. */
export async function loadReleased(): Promise<
  (Version & { MemcacheStore: typeof MemcacheStore }) | undefined
> {
  const git = (...args: string[]) => execa('git', args, { cwd: root, reject: false });
  if ((await git('cat-file', '-e', `${commit}^{commit}`)).failed) return undefined;
  const folder = temporaryDirectory();
  await execa('sh', ['-c', `git archive ${commit} src | tar -x -C "$1"`, 'sh', folder], {
    cwd: root,
  });
  const outfile = join(folder, 'released.mjs');
  await build({
    stdin: {
      contents: `
        export * from './src/index.ts';
        export { FileStore } from './src/stores/file/file.ts';
        export { MemcacheStore } from './src/stores/memcache.ts';
        export { RedisStore } from './src/stores/redis/redis.ts';`,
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

/** The reason for skipping tests that need the released version. */
export const whyNotReleased = `the git history here lacks ${commit}, the released version: run git fetch --unshallow, or clone the repository`;
