/**
 * The versions of this library that are measured: the one in `dist/`, and an earlier one if `DLOCK_BENCH_RELEASE` names
 * its tag or commit.
 */
import { execFileSync } from 'node:child_process';
import { mkdirSync, rmSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { release } from './choice.js';

interface Subpaths {
  index: typeof import('dlock-js');
  open: typeof import('dlock-js/open');
  redis: typeof import('dlock-js/redis');
  ioredis: typeof import('dlock-js/ioredis');
  memcache: typeof import('dlock-js/memcache');
  postgres: typeof import('dlock-js/postgres');
  mysql: typeof import('dlock-js/mysql');
  etcd: typeof import('dlock-js/etcd');
  file: typeof import('dlock-js/file');
  memory: typeof import('dlock-js/memory');
  mongodb: typeof import('dlock-js/mongodb');
  dynamodb: typeof import('dlock-js/dynamodb');
}

export interface Version {
  readonly name: string;
  load<Subpath extends keyof Subpaths>(subpath: Subpath): Promise<Subpaths[Subpath]>;
}

const root = new URL('.', import.meta.resolve('dlock-js/package.json'));
/** Here, the earlier version finds the same clients as the present one. */
const earlier = new URL('.tmp/bench-release/', root);

const versionIn = (folder: URL, name: string): Version => ({
  name,
  load: (subpath) => import(new URL(`dist/${subpath}.js`, folder).href),
});

export const versions: readonly Version[] = [
  versionIn(root, 'dlock-js'),
  ...(release ? [versionIn(earlier, `dlock-js ${release}`)] : []),
];

/** Builds the earlier version from the git history, if there is one to measure. */
export function buildRelease(): void {
  if (!release) return;
  const cwd = fileURLToPath(earlier);
  rmSync(cwd, { recursive: true, force: true });
  mkdirSync(cwd, { recursive: true });
  const input = execFileSync('git', ['archive', release], { cwd: root, maxBuffer: Infinity });
  execFileSync('tar', ['-x'], { cwd, input });
  execFileSync('npm', ['run', 'build'], { cwd });
}
