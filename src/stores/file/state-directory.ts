/** Reads the states of the locks in a directory, and changes them by compare-and-swap. */

import { lstat, mkdir, readdir, rename, rm, rmdir, writeFile } from 'node:fs/promises';
import { dirname, join, resolve } from 'node:path';
import { refusedSetUp } from '../../base/errors/set-up.js';
import { removeFiles, unlessMissing } from './missing.js';
import { isRecord } from './record.js';
import {
  directoryName,
  firstState,
  newAsideName,
  parseState,
  type State,
  stateName,
} from './state.js';
import { isWakeFile } from './wake-files.js';

/** After this many listings without a state, the directory has none. A listing during a rename may miss the state. */
const maxMissed = 500;

/** The contents of a lock's directory. */
export interface Listing {
  readonly state: State;
  readonly wakeFiles: readonly string[];
}

export class States {
  readonly directory: string;
  /** Whether the directory is known to belong to this user, and not to be a link. */
  #isTrusted = false;

  constructor(directory: string) {
    this.directory = resolve(directory);
  }

  /** The directory of a lock. */
  pathOf(name: string): string {
    return join(this.directory, directoryName(name));
  }

  /** Resolves to undefined if the lock has no directory. */
  async read(name: string): Promise<Listing | undefined> {
    if (!(await this.#exists())) return undefined;
    const path = this.pathOf(name);
    for (let round = 0; round < 2 * maxMissed; round++) {
      const files = await unlessMissing(readdir(path));
      if (!files) return undefined;
      const states = files.flatMap((file) => parseState(file) ?? []);
      const [state] = states.sort((a, b) => b.generation - a.generation);
      if (state) return { state, wakeFiles: files.filter(isWakeFile) };
      // A sweep that was killed may have left a directory without a state. `rmdir` fails if it has one after all.
      const isLeftover = files.length === 0 || (round >= maxMissed && files.every(isAuxiliary));
      if (isLeftover) await removeFiles(path, files).then(() => rmdir(path).catch(() => {}));
    }
    throw new Error(`${path} holds no state of a lock`);
  }

  /**
   * Creates the directory of a lock, with its first state. It is prepared under another name and then renamed, so that
   * no process ever sees it incomplete. A no-op if another process was faster, or has swept the prepared directory.
   */
  async create(name: string): Promise<void> {
    this.#isTrusted = false;
    await createDirectory(this.directory);
    await this.#exists();
    const aside = join(this.directory, newAsideName());
    try {
      await mkdir(aside, { mode: 0o700 });
      const state = join(aside, stateName(firstState()));
      await writeFile(state, '', { mode: 0o600 });
      // The directory has only a hash, so the file keeps the name for `dlock --status`, unless the disk is full.
      if (directoryName(name) !== name)
        await writeFile(state, name.slice(0, 1_000)).catch(() => {});
      await rename(aside, this.pathOf(name));
    } catch (error) {
      await rm(aside, { recursive: true, force: true });
      const { code = '' } = error as NodeJS.ErrnoException;
      if (!['ENOTEMPTY', 'EEXIST', 'ENOENT'].includes(code)) throw error;
    }
  }

  /**
   * Whether the directory exists. It must belong to this user, and must not be a link: otherwise another user could
   * replace the files in it. The checks are done once.
   */
  async #exists(): Promise<boolean> {
    if (this.#isTrusted) return true;
    const found = await unlessMissing(lstat(this.directory));
    if (!found) return false;
    const refused = (fault: string) =>
      refusedSetUp('locks-fail', new Error(`${this.directory} ${fault}`));
    if (!found.isDirectory()) throw refused('must be a directory, not a link or a file');
    const user = process.getuid?.() ?? found.uid;
    if (found.uid !== user) throw refused(`belongs to user ${found.uid}, not to ours, ${user}`);
    this.#isTrusted = true;
    return true;
  }
}

/**
 * Creates a directory and its parents. In some directories none can be created, and the system says ENOENT, for example
 * below the mount point of an automounter. Node.js's own `mkdir` with `recursive` then tries again forever, and keeps a
 * thread busy (seen in Node.js 26.0).
 */
async function createDirectory(path: string): Promise<void> {
  const create = async () => {
    try {
      await mkdir(path, { mode: 0o700 });
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'EEXIST') throw error;
    }
    return true;
  };
  if (await unlessMissing(create())) return;
  const parent = dirname(path);
  if (parent !== path) await createDirectory(parent);
  await create();
}

/** Whether a file is a record or a wake file. Both are worthless without a state. */
export function isAuxiliary(file: string): boolean {
  return isRecord(file) || isWakeFile(file);
}

/** Changes the lock in the directory `path` from `state` to `next`. Resolves to false if it was not in `state`. */
export async function swap(path: string, state: State, next: State): Promise<boolean> {
  const renamed = rename(join(path, stateName(state)), join(path, stateName(next)));
  return (await unlessMissing(renamed.then(() => true))) ?? false;
}

/**
 * Adds the remedy to an error of Node.js's permission model. Its own message advises a flag that may have been given:
 * `--allow-fs-write=DIRECTORY` covers the files in a directory only if that exists when the process starts.
 */
export function explainDenial(error: unknown, directory: string): unknown {
  const { code, resource = directory } = Object(error);
  if (code !== 'ERR_ACCESS_DENIED') return error;
  // The store may have tried to create a parent.
  const denied = directory.startsWith(resource) ? resource : directory;
  const inside = join(denied, '*');
  const message = `Node.js denies access to the files in ${denied}: start it with --allow-fs-read='${inside}' and --allow-fs-write='${inside}'. Without the *, these flags cover only a directory that exists at the start, so you can also create it first`;
  return refusedSetUp('locks-fail', new Error(message, { cause: error }));
}
