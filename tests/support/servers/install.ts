/**
 * Finds the programs that tests need. On Debian and Ubuntu, it unpacks the packages of a missing program into a cache.
 * That needs no root, and leaves the system unchanged.
 */
import { existsSync, mkdirSync, readdirSync, writeFileSync } from 'node:fs';
import { basename, delimiter, join, resolve } from 'node:path';
import { execa } from 'execa';
import { cached } from './cache.js';
import { temporaryDirectory } from './directories.js';

export interface Program {
  readonly program: string;
  /** One package, or several with spaces between them. */
  readonly debianPackage: string;
}

/** Returns the reason for skipping tests whose server is missing. In CI, it throws instead. */
export function skipUnlessRequired(reason: string): string {
  if (process.env.DLOCK_TEST_REQUIRE_SERVERS) throw new Error(reason);
  return reason;
}

/** The path of a program, if it is on PATH. */
export function locate(program: string): string | undefined {
  const folders = process.env.PATH?.split(delimiter) ?? [];
  return folders.map((folder) => resolve(folder, program)).find(existsSync);
}

/**
 * Puts the program on the PATH of this process.
 *
 * @throws an Error with the reason if that is impossible.
 */
export async function provide({ program, debianPackage }: Program): Promise<void> {
  if (!locate(program)) append('PATH', serverFolders('/'));
  if (locate(program)) return;
  if (!locate('apt-get')) throw new Error(`neither ${program} nor apt-get is on PATH`);
  const packages = debianPackage.split(' ');
  const root = await cached(packages.join('+'), (folder) => unpack(packages, folder));
  append('PATH', [join(root, 'bin'), join(root, 'usr/bin'), ...serverFolders(root)]);
  const libraries = ['lib', 'usr/lib'].flatMap((folder) => entriesOf(join(root, folder)));
  append(
    'LD_LIBRARY_PATH',
    libraries.filter((path) => path.includes('-linux-')),
  );
  if (!locate(program)) throw new Error(`${program} is neither on PATH nor in ${root}`);
}

/** Debian keeps servers in these folders, which are not on the PATH of ordinary users. */
function serverFolders(root: string): string[] {
  const postgres = entriesOf(join(root, 'usr/lib/postgresql')).reverse();
  return [join(root, 'usr/sbin'), ...postgres.map((version) => join(version, 'bin'))];
}

/** Unpacks the packages, and those of their dependencies that the system lacks. */
async function unpack(packages: string[], root: string): Promise<void> {
  aptConfig ??= updateLists();
  const archives = temporaryDirectory();
  const options = ['-c', await aptConfig, '-o', `Dir::Cache::archives=${archives}`];
  const download = 'install -qq --download-only --reinstall --no-install-recommends'.split(' ');
  await execa('apt-get', [...options, ...download, ...packages], { stdin: 'ignore' });
  // A newer C library would not work with the loader of the system.
  const wanted = entriesOf(archives).filter((file) => /^(?!libc6_).*\.deb$/.test(basename(file)));
  for (const file of wanted) await execa('dpkg-deb', ['--extract', file, root]);
}

let aptConfig: Promise<string> | undefined;

/** Downloads the package lists into a temporary folder. Resolves to a configuration of apt that uses them. */
async function updateLists(): Promise<string> {
  const folder = temporaryDirectory();
  mkdirSync(join(folder, 'lists/partial'), { recursive: true });
  const config = join(folder, 'apt.conf');
  const settings = [
    `Dir::State::lists "${folder}/lists";`,
    `Dir::Cache "${folder}";`,
    'Dir::Cache::pkgcache "pkgcache.bin";',
    'Debug::NoLocking "true";',
    'Acquire::Languages "none";',
    // These hooks maintain the caches of the system.
    '#clear APT::Update;',
  ];
  writeFileSync(config, `${settings.join('\n')}\n`);
  // One broken source fails the update, though the others may have the packages.
  await execa('apt-get', ['-c', config, '-qq', 'update'], { stdin: 'ignore', reject: false });
  return config;
}

function entriesOf(folder: string): string[] {
  return existsSync(folder) ? readdirSync(folder).map((name) => join(folder, name)) : [];
}

function append(variable: string, folders: string[]): void {
  const all = new Set([...(process.env[variable]?.split(delimiter) ?? []), ...folders]);
  process.env[variable] = [...all].filter(Boolean).join(delimiter);
}
