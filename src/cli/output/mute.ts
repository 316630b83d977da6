/**
 * Keeps other code from opening `process.stdout` and `process.stderr`. Node.js would make a pipe non-blocking, for the
 * command and all others that write to it.
 */
import { Console } from 'node:console';
import { Writable } from 'node:stream';
import { isatty } from 'node:tty';

const nowhere = new Writable({ write: (_chunk, _encoding, done) => done() });

/**
 * Replaces `process.stderr` by a stream that discards its input, except at a terminal, where dlock needs it for the
 * width. Must be called before `main.ts` is loaded, since Node.js opens stderr when `node:util` is imported.
 */
export function hideStderr(): void {
  if (!isatty(2)) hide('stderr');
}

/** Discards what clients print. Some log warnings to the console, but stdout belongs to the command. */
export function muteClients(): void {
  globalThis.console = new Console(nowhere);
  hide('stdout');
  hideStderr();
}

function hide(stream: 'stdout' | 'stderr'): void {
  Reflect.defineProperty(process, stream, { value: nowhere, configurable: true });
}
