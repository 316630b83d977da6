/** What all stores of the command share: how their clients are loaded, limited and silenced. */
import { Console } from 'node:console';
import { Writable } from 'node:stream';
import { isatty } from 'node:tty';

/** The store cannot be used. No lock was requested. */
export class UnusableStore extends Error {}

/** How long a server may take to accept a connection and complete the handshake, in milliseconds. */
export const connectTimeout = 5_000;

/** Stands in for a method of a client. A store can then check its options before there is a client. */
export const notConnected = () => Promise.reject(new Error('not connected'));

/** Imports a client. @throws UnusableStore, which says how to install it. */
export async function loadClient<T>(name: string, importClient: () => Promise<T>): Promise<T> {
  try {
    return await importClient();
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code !== 'ERR_MODULE_NOT_FOUND') throw error;
    throw new UnusableStore(
      `it needs the package ${name}: npm install dlock-js ${name}, or npx -p dlock-js -p ${name} dlock ...`,
    );
  }
}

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
