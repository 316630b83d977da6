/** Keeps the clients of stores away from stdout and stderr. */
import { Console } from 'node:console';
import { Writable } from 'node:stream';
import { isatty } from 'node:tty';

/**
 * Discards what clients print. Some log warnings to the console, but stdout belongs to the command. Also keeps them
 * from opening `process.stdout` and `process.stderr`: Node.js would make a pipe non-blocking, for the command and
 * all others that write to it. At a terminal, stderr stays, since it tells the terminal's width.
 */
export function muteClients(): void {
  const nowhere = new Writable({ write: (_chunk, _encoding, done) => done() });
  globalThis.console = new Console(nowhere);
  for (const stream of isatty(2) ? ['stdout'] : ['stdout', 'stderr']) {
    Reflect.defineProperty(process, stream, { value: nowhere, configurable: true });
  }
}
