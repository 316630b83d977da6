/**
 * Reads and writes the holders and the queue of a lock.
 *
 * The state is a file name, which has room for the token of one holder. For an owner, shared holders, a reservation or
 * a queue, the store writes a second file, the record. The state then contains the name of the record instead of a
 * token. A record counts only once a state names it, so it is written first. It never changes: each change of the lock
 * writes a new record.
 */
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { QueuedLock } from '../shared/cas/queued-lock.js';
import { exists, removeFiles, unlessMissing } from './missing.js';
import { newId, type State, stateName } from './state.js';

/** `@`, the generation of the state, and a random id. No token begins with `@`. */
const recordName = /^@(\d+)-[\w-]+$/;

export function isRecord(file: string): boolean {
  return recordName.test(file);
}

/** Whether a file is the record of an earlier state. */
export function isOutdated(file: string, { generation }: State): boolean {
  return Number(recordName.exec(file)?.[1] ?? Infinity) < generation;
}

/** Reads the holders and the queue of a state. Resolves to undefined if a change of the lock has deleted its record. */
export async function readLock(path: string, state: State): Promise<QueuedLock | undefined> {
  const { token, fence, end } = state;
  if (!token) return new QueuedLock();
  const lock = isRecord(token) ? await readRecord(join(path, token)) : undefined;
  if (lock) return lock;
  // If the record is lost, the state still tells when the last holder expires. Until then, nobody else gets the lock.
  const isCurrent = !isRecord(token) || (await exists(join(path, stateName(state))));
  return isCurrent ? new QueuedLock([[token, { fence, isAlone: true, end }]]) : undefined;
}

/**
 * Resolves to undefined if the record was deleted together with its state, or is incomplete because the machine crashed
 * before it was on the disk. An fsync for each record would take longer than the whole operation.
 */
async function readRecord(file: string): Promise<QueuedLock | undefined> {
  const text = await unlessMissing(readFile(file, 'utf8'));
  try {
    const { holders, queue } = JSON.parse(text ?? '', (_, value) => value ?? Infinity);
    return new QueuedLock(holders, queue);
  } catch {
    return undefined;
  }
}

/**
 * Writes a record for the lock, if it needs one.
 *
 * @param generation the generation of the state that will name the record.
 * @returns the `token` of that state, or undefined if the directory of the lock was deleted.
 */
export async function writeLock(
  path: string,
  generation: number,
  lock: QueuedLock,
): Promise<string | undefined> {
  const token = tokenFor(lock);
  if (token !== undefined && !lock.holders.get(token)?.owner) return token;
  const name = `@${generation}-${newId()}`;
  // Infinity becomes null.
  const text = JSON.stringify({ holders: [...lock.holders], queue: [...lock.queue] });
  const written = writeFile(join(path, name), text, { mode: 0o600 });
  try {
    return await unlessMissing(written.then(() => name));
  } catch (error) {
    await removeFiles(path, [name]);
    // On a full disk, waiting processes lose their places and the owner is not recorded, but a single holder keeps the
    // lock.
    lock.dissolveQueue();
    const tokenAlone = tokenFor(lock);
    if (tokenAlone === undefined) throw error;
    return tokenAlone;
  }
}

/** Returns the token of a single exclusive holder, or '' if the lock is free; undefined if the lock needs a record. */
function tokenFor({ holders, queue }: QueuedLock): string | undefined {
  const [[token, { isAlone, fence }] = ['', { isAlone: true, fence: 0 }], ...others] = holders;
  const fits = isAlone && fence !== undefined && others.length === 0 && queue.size === 0;
  return fits ? token : undefined;
}
