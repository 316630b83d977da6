/**
 * The names in a `FileStore`: of the directory of a lock, and of the file in it whose name is the lock's state.
 */
import { randomBytes, randomUUID } from 'node:crypto';
import { clock } from '../../base/time/clock.js';
import { sha256 } from '../shared/sha256.js';

export interface State {
  /** Grows by one with each change, from a random start, so that no state recurs. */
  readonly generation: number;
  /** The fence of the last grant; 0 if the lock was never granted since its directory was created. */
  readonly fence: number;
  /** When the last holder expires, or when the lock became free, in milliseconds since the epoch. */
  readonly end: number;
  /** The token of a single holder while nobody waits; empty if the lock is free; otherwise the name of its record. */
  readonly token: string;
}

/** The clock that all processes of the machine share, in whole milliseconds since the epoch. */
export function wallTime(): number {
  return Math.floor(clock.wall());
}

/**
 * The state of a new directory. The lock is free, so it does no harm if the process stalls before it has given the
 * directory its final name.
 *
 * `randomBytes` keeps no cache of random numbers, unlike `randomInt`. Two processes from the same startup snapshot
 * would share such a cache.
 */
export function firstState(): State {
  return { generation: randomBytes(6).readUIntBE(0, 6), fence: 0, end: wallTime(), token: '' };
}

export function stateName({ generation, fence, end, token }: State): string {
  return `${generation},${fence},${end},${token}`;
}

/**
 * Returns undefined unless `stateName` would produce exactly this name. Otherwise a state with a leading zero, or with
 * a number that is too large to be exact, could be read, but its file could not be found for the rename.
 */
export function parseState(file: string): State | undefined {
  const match = /^(\d+),(\d+),(\d+),([^,]*)$/.exec(file);
  if (!match) return undefined;
  const [generation, fence, end] = match.slice(1, 4).map(Number) as [number, number, number];
  const state = { generation, fence, end, token: match[4] ?? '' };
  const isExact = [generation, fence, end].every(Number.isSafeInteger) && stateName(state) === file;
  return isExact ? state : undefined;
}

/**
 * Returns a short plain name as it is, and the SHA-256 of any other, since file systems differ in the names that they
 * allow. The result never begins with a dot.
 */
export function directoryName(lock: string): string {
  if (plainName.test(lock)) return lock;
  return `sha256=${sha256(lock)}`;
}

/** Returns a name for a directory that is being prepared, before it is renamed to that of its lock. */
export function newAsideName(): string {
  return `.${newId()}`;
}

/** Returns a random id. It bypasses the entropy cache, which processes from the same startup snapshot would share. */
export function newId(): string {
  return randomUUID({ disableEntropyCache: true });
}

/** Whether a directory with this name can be from a `FileStore`: of a lock, or still being prepared. */
export function isDirectoryName(name: string): boolean {
  return plainName.test(name) || hashName.test(name) || asideName.test(name);
}

const plainName = /^[a-z0-9_-][a-z0-9_.@-]{0,99}$/;
const hashName = /^sha256=[0-9a-f]{64}$/;
const asideName = /^\.[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$/;
