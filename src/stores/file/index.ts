/**
 * Locks in a directory, for the processes of one machine. Needs no server.
 *
 * @module dlock-js/file
 */

import type { WithDurations } from '../../base/duration.js';
import { shown } from '../../base/shown.js';
import type { Attempt, LockStore, News } from '../../store.js';
import { CasLocks, type LockSnapshot } from '../shared/cas/cas-locks.js';
import { QueuedLock } from '../shared/cas/queued-lock.js';
import { readOptions, type StoreOptions } from '../shared/options.js';
import { checkRequest } from '../shared/requests.js';
import { removeFiles } from './missing.js';
import { isRecord, readLock, writeLock } from './record.js';
import { newId, wallTime } from './state.js';
import { type Listing, States, swap } from './state-directory.js';
import { sweepHourly } from './sweep.js';
import { WakeFile, wakeProcesses } from './wake-files.js';

/** The times of a {@link FileStore}. */
export interface FileStoreOptions extends StoreOptions {}

/**
 * Locks shared by the processes of one machine that use the same directory.
 *
 * Each lock has a directory of its own, which contains one empty file. The name of that file is the state of the lock.
 * A process changes the state by renaming the file: if several processes have read the same state, only the first
 * rename succeeds, however late the others come. So each change is a compare-and-swap. A crash leaves either the old
 * state or the new one, and nothing needs repair.
 *
 * If the lock has several holders, or processes wait for it, two more kinds of files are in the directory: a record of
 * the holders and the queue, and a wake file for each waiting process.
 *
 * States have a number that grows with each change, from a random start. So no state ever recurs, whatever the clock
 * does, and a lock that nobody has held for a day can be deleted together with its fence. The next fence is the time of
 * its grant, in microseconds: it is larger, unless the wall clock was set back by more than a day. See `sweep.ts`.
 *
 * The file system must be local. The store creates the directory on first use, with access for its owner only.
 */
export class FileStore implements LockStore {
  readonly ttl: number;
  readonly timeout: number;
  /** Keeps the time at which a lease expires, in milliseconds since the epoch, an exact number. */
  readonly maxTtl = 2 ** 52;
  /** They wait for the same few threads of Node.js as renewals do. */
  readonly maxAttemptsInFlight: number = 128;
  readonly sharesRefusals: boolean = true;
  readonly #states: States;
  /** The start of the names of this store's wake files. */
  readonly #mailbox = newId().slice(0, 8);
  readonly #locks: CasLocks;

  /** @throws TypeError or RangeError for an invalid path or invalid options. */
  constructor(directory: string, options?: WithDurations<FileStoreOptions>) {
    if (typeof directory !== 'string' || directory === '') {
      throw new TypeError(
        `FileStore needs the path of a directory, not ${directory === '' ? 'an empty one' : shown(directory)}`,
      );
    }
    const { ttl, timeout } = readOptions('FileStore', options, { maxTtl: this.maxTtl });
    this.ttl = ttl;
    this.timeout = timeout;
    this.#states = new States(directory);
    const find = (name: string) => this.#find(name);
    this.#locks = new CasLocks(timeout, find, () => this.#mailbox);
  }

  acquire(name: string, token: string, ttl: number, patience?: number): Promise<Attempt> {
    return this.acquireShared(name, token, ttl, 1, patience);
  }

  async acquireShared(
    name: string,
    token: string,
    ttl: number,
    limit: number,
    patience?: number,
  ): Promise<Attempt> {
    checkRequest('acquire', token, ttl);
    if (!/^[\w-]*$/.test(token))
      throw new TypeError('A token must consist of letters, digits, _ and -');
    const attempt = await this.#locks.acquire(name, token, ttl, limit, patience);
    if (attempt.granted) sweepHourly(this.#states.directory);
    return attempt;
  }

  extend(name: string, token: string, ttl: number): Promise<boolean> {
    return this.#locks.extend(name, token, ttl);
  }

  release(name: string, token: string, heir?: string): Promise<boolean> {
    return this.#locks.release(name, token, heir);
  }

  async watch(name: string, wake: (news?: News) => void): Promise<AsyncDisposable> {
    // The wake file needs the directory of the lock.
    if (!(await this.#states.read(name))) await this.#states.create(name);
    const wakeFile = new WakeFile(this.#states.pathOf(name), this.#mailbox, wake);
    await wakeFile.open();
    return { [Symbol.asyncDispose]: () => wakeFile.close() };
  }

  async #find(name: string): Promise<LockSnapshot> {
    const path = this.#states.pathOf(name);
    const listing = await this.#states.read(name);
    if (!listing) {
      // Create the directory, and report a failed swap: the caller then reads the new state and tries again.
      const create = () => this.#states.create(name).then(() => false);
      return { lock: new QueuedLock(), now: wallTime(), fence: 0, swap: create };
    }
    const lock = await readLock(path, listing.state);
    if (!lock) return this.#find(name);
    const { fence } = listing.state;
    return { lock, now: wallTime(), fence, swap: (fence) => change(path, listing, lock, fence) };
  }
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
