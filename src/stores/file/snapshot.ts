/** Reads a lock of a `FileStore` for a compare-and-swap. */
import type { LockSnapshot } from '../shared/cas/cas-locks.js';
import { QueuedLock } from '../shared/cas/queued-lock.js';
import { removeFiles } from './missing.js';
import { isRecord, readLock, writeLock } from './record.js';
import { wallTime } from './state.js';
import { type Listing, type States, swap } from './state-directory.js';
import { wakeProcesses } from './wake-files.js';

export async function findLock(states: States, name: string): Promise<LockSnapshot> {
  const path = states.pathOf(name);
  const listing = await states.read(name);
  if (!listing) {
    // Create the directory, and report a failed swap: the caller then reads the new state and tries again.
    const create = () => states.create(name).then(() => false);
    return { lock: new QueuedLock(), now: wallTime(), fence: 0, swap: create };
  }
  const lock = await readLock(path, listing.state);
  if (!lock) return findLock(states, name);
  const { fence } = listing.state;
  return { lock, now: wallTime(), fence, swap: (fence) => change(path, listing, lock, fence) };
}

/** Writes the new state of a lock. Resolves to false if another process has changed the lock since it was listed. */
async function change(
  path: string,
  { state, wakeFiles }: Listing,
  lock: QueuedLock,
  fence: number,
): Promise<boolean> {
  const generation = state.generation + 1;
  const token = await writeLock(path, generation, lock);
  if (token === undefined) return false;
  const ends = Array.from(lock.holders.values(), ({ end }) => end);
  const end = ends.length > 0 ? Math.max(...ends) : wallTime();
  const isChanged = await swap(path, state, { generation, fence, end, token });
  await Promise.all([
    removeFiles(path, [isChanged ? state.token : token].filter(isRecord)),
    isChanged && wakeProcesses(path, wakeFiles, lock.calls),
  ]);
  return isChanged;
}
