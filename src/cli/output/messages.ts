/**
 * Writes dlock's messages to stderr: lines that begin with `dlock:`, and at a terminal one progress line that is
 * overwritten in place.
 *
 * It writes to the file descriptor, not to `process.stderr`: for a stream, Node.js would make a pipe
 * non-blocking, and the command shares that pipe. It writes asynchronously, so that a reader who has stopped
 * reading cannot keep dlock from renewing the lease.
 */
import { write } from 'node:fs';
import { isatty } from 'node:tty';
import { promisify } from 'node:util';
import { escaped } from '../../base/errors/escaped.js';
import { pause } from '../../base/time/clock.js';
import type { Verbosity } from '../flags.js';

const writeTo = promisify(write);
const stderr = 2;
const isTerminal = isatty(stderr);
const eraseLine = '\r\u001b[K';

export type Level = 'error' | 'info' | 'detail';

const levels: Record<Verbosity, readonly Level[]> = {
  quiet: ['error'],
  normal: ['error', 'info'],
  verbose: ['error', 'info', 'detail'],
};

export class Messages {
  readonly #verbosity: Verbosity;
  #hasProgressLine = false;
  #written: Promise<unknown> = Promise.resolve();

  constructor(verbosity: Verbosity = 'normal') {
    this.#verbosity = verbosity;
  }

  write(level: Level, text: string): void {
    if (!levels[this.#verbosity].includes(level)) return;
    const line = `${this.#format(text)}\n`;
    this.#write(this.#hasProgressLine ? eraseLine + line : line);
    this.#hasProgressLine = false;
  }

  /** Whether a wait shows at all: in the progress line, or in the details. */
  get showsWaiting(): boolean {
    return isTerminal || this.#verbosity === 'verbose';
  }

  /** Replaces the progress line; without `text`, erases it. */
  progress(text?: string): void {
    if (!isTerminal || this.#verbosity === 'quiet' || (!text && !this.#hasProgressLine)) return;
    this.#hasProgressLine = text !== undefined;
    this.#write(eraseLine + (text ? this.#format(text).slice(0, columns() - 1) : ''));
  }

  /** Resolves when all messages have been written, or could not be written. */
  async flushed(): Promise<void> {
    await this.#written;
  }

  #format(text: string): string {
    return `dlock: ${escaped(text)}`;
  }

  /** Ignores errors: a closed stderr or a full disk must not affect the command or the lock. */
  #write(text: string): void {
    this.#written = this.#written.then(() => writeAll(Buffer.from(text))).catch(() => {});
  }
}

/** The command may have made the pipe non-blocking. Then a full pipe takes only a part of the text, or rejects it. */
async function writeAll(text: Buffer): Promise<void> {
  for (let rest = text; rest.length > 0;) {
    try {
      const { bytesWritten } = await writeTo(stderr, rest);
      rest = rest.subarray(bytesWritten);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'EAGAIN') throw error;
      await pause(20);
    }
  }
}

/** The width of the terminal, which may change. Only called at a terminal, since it opens `process.stderr`. */
function columns(): number {
  return process.stderr.columns || 80;
}
