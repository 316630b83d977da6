/** A server that accepts every connection, and never answers a request. */
import { once } from 'node:events';
import { createServer, type Socket } from 'node:net';
import { listenOnFreePort } from './ports.js';

export interface SilentServer extends AsyncDisposable {
  readonly port: number;
  /** The number of connected clients. */
  readonly clients: number;
}

/**
 * @param greeting is sent to each client when it connects.
 * @param path of a Unix domain socket, instead of a port.
 */
export async function startSilentServer(greeting = '', path?: string): Promise<SilentServer> {
  const sockets = new Set<Socket>();
  const server = createServer((socket) => {
    sockets.add(socket);
    socket.on('error', () => {});
    socket.on('close', () => sockets.delete(socket));
    socket.resume();
    socket.write(greeting, 'latin1');
  });
  if (path !== undefined) await once(server.listen(path), 'listening');
  return {
    port: path === undefined ? await listenOnFreePort(server) : 0,
    get clients() {
      return sockets.size;
    },
    async [Symbol.asyncDispose]() {
      server.close();
      for (const socket of sockets) socket.destroy();
      await once(server, 'close');
    },
  };
}
