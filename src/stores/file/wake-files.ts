/**
 * Wakes processes that wait for a lock of a `FileStore`. Each process watches an empty file of its own beside the
 * state, its wake file. Another process wakes it by deleting that file, or by changing its time. So a change of the
 * lock wakes only the processes that it concerns.
 */
import { type FSWatcher, watch } from 'node:fs';
import { rm, stat, utimes, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { clock } from '../../base/time/clock.js';
import type { News } from '../../store.js';
import type { WakeUp } from '../shared/cas/queued-lock.js';
import { removeFiles } from './missing.js';
import { newId, wallTime } from './state.js';

/**
 * How often a process checks its wake file without being notified, in milliseconds. Some file systems never report
 * changes, and the system limits the number of watched files.
 */
const pollInterval = 250;

export function isWakeFile(file: string): boolean {
  return file.startsWith('~');
}

/**
 * Sends the wake-ups in `calls`. To wake a process at once, its file is deleted. To wake it later, the file gets that
 * time as its modification time. If both happen, the deletion wins.
 *
 * @param wakeFiles the wake files in the directory of the lock.
 */
export async function wakeProcesses(
  path: string,
  wakeFiles: readonly string[],
  calls: readonly WakeUp[],
): Promise<void> {
  const woken = calls.map(async ({ mailbox = '', after }) => {
    const files = wakeFiles.filter((file) => file.startsWith(`~${mailbox}`));
    if (after === undefined) return removeFiles(path, files);
    const time = (wallTime() + after) / 1_000;
    await Promise.all(files.map((file) => utimes(join(path, file), time, time)));
  });
  // Fails if a process has stopped waiting and deleted its file.
  await Promise.allSettled(woken);
}

/** The wake file of one caller of `watch`. */
export class WakeFile {
  /** The path without the random end of the file's name. */
  readonly #path: string;
  readonly #wake: (news?: News) => void;
  #file = '';
  #watcher: FSWatcher | undefined;
  #timer: unknown;
  #isClosed = false;

  /** @param path the directory of the lock. */
  constructor(path: string, mailbox: string, wake: (news?: News) => void) {
    this.#path = join(path, `~${mailbox}-`);
    this.#wake = wake;
  }

  /**
   * Creates the file and watches it. Its name is new each time, since late notifications about a deleted file may
   * follow.
   *
   * @throws the system's error if there is no directory, or it takes no more files.
   */
  async open(): Promise<void> {
    this.#stop();
    this.#file = `${this.#path}${newId()}`;
    await writeFile(this.#file, '', { mode: 0o600 });
    if (this.#isClosed) return this.close();
    this.#watcher = watchIfPossible(this.#file, () => void this.#check());
    // `watch` also fails if another process has already deleted the file. Check at once then.
    this.#checkIn(this.#watcher ? pollInterval : 0);
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    this.#stop();
    await rm(this.#file, { force: true });
  }

  #stop(): void {
    clock.clearTimer(this.#timer);
    this.#watcher?.close();
    this.#watcher = undefined;
  }

  #checkIn(ms: number): void {
    clock.clearTimer(this.#timer);
    this.#timer = clock.setTimer(() => void this.#check(), ms, 'idle');
  }

  async #check(): Promise<void> {
    const file = this.#file;
    const stats = await stat(file).catch(() => undefined);
    if (file !== this.#file || this.#isClosed) return;
    this.#checkIn(pollInterval);
    if (stats) {
      const after = Math.round(stats.mtimeMs) - wallTime();
      if (after > 0) this.#wake({ after });
      return;
    }
    // Wake the caller only after the next file exists. Otherwise it could miss a change in between.
    await this.open().catch(() => this.#checkIn(pollInterval));
    if (!this.#isClosed) this.#wake();
  }
}

function watchIfPossible(file: string, onChange: () => void): FSWatcher | undefined {
  try {
    const watcher = watch(file, { persistent: false }, onChange);
    return watcher.on('error', () => watcher.close());
  } catch {
    return undefined;
  }
}
