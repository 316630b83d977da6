/** Reads and breaks the locks of a `FileStore`, for the command. */
import { opendir, readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { inspectCas, type ListedLock } from '../shared/cas/inspect.js';
import type { Inspector } from '../shared/inspect.js';
import { unlessMissing } from './missing.js';
import { readLock } from './record.js';
import { findLock } from './snapshot.js';
import { directoryName, isDirectoryName, parseState, stateName, wallTime } from './state.js';
import { States } from './state-directory.js';

/** How often a lock's directory is listed at most. A listing that runs during a rename may miss the state. */
const maxListings = 20;

export function inspectFiles(directory: string): Inspector {
  /** Reads a lock. Unlike the store, this function removes no leftovers, and accepts the directory of another user. */
  async function read(folder: string): Promise<ListedLock | undefined> {
    const path = join(directory, folder);
    for (let round = 0; round < maxListings; round++) {
      const files = await unlessMissing(readdir(path));
      if (!files) break;
      const [state] = files.flatMap((file) => parseState(file) ?? []);
      const lock = state && (await readLock(path, state));
      const name = state && (await unlessMissing(readFile(join(path, stateName(state)), 'utf8')));
      if (!lock || name === undefined) continue;
      return { id: directoryName(name) === folder ? name : folder, lock, now: wallTime() };
    }
    return undefined;
  }

  return inspectCas({
    read: (name) => read(directoryName(name)),
    find: (name) => findLock(new States(directory), name),
    async *list() {
      for await (const entry of (await unlessMissing(opendir(directory))) ?? []) {
        const lock = entry.isDirectory() && isDirectoryName(entry.name) && (await read(entry.name));
        yield lock ? [lock] : [];
      }
    },
  });
}
