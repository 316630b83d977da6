/**
 * A TCP proxy. It forwards bytes without understanding them, and can cut connections. A function can take over the
 * forwarding.
 */
import { once } from 'node:events';
import { connect, createServer, type Socket } from 'node:net';
import { listenOnFreePort } from '../servers/ports.js';

export interface TcpProxy extends AsyncDisposable {
  /** The port for clients. */
  readonly port: number;
  /** Cuts all connections. Bytes in flight are lost. */
  cut(): void;
  /** Cuts one connection at random. */
  cutOne(): void;
  /** Forwards nothing more on the present connections, which stay open, as if the server had vanished. */
  silence(): void;
  /** Cuts all connections, and refuses new ones until `accept`. */
  refuse(): void;
  accept(): void;
}

/** The connection of a client, and the corresponding one to the server. */
export interface Link {
  readonly client: Socket;
  readonly server: Socket;
  /** Cuts both connections. Bytes in flight are lost. */
  cut(): void;
}

/**
 * @param target the port of the server, or a function that tells it for each new connection.
 * @param carry forwards the bytes between the two sides.
 */
export async function startProxy(
  target: number | (() => number),
  carry: (link: Link) => void = passOn,
): Promise<TcpProxy> {
  const links = new Set<Link>();
  let refusing = false;

  const server = createServer((client) => {
    if (refusing) {
      client.destroy();
      return;
    }
    const port = typeof target === 'number' ? target : target();
    const sockets = [client, connect(port, '127.0.0.1')] as const;
    const cut = () => {
      for (const socket of sockets) socket.destroy();
    };
    const link: Link = { client, server: sockets[1], cut };
    links.add(link);
    for (const socket of sockets) {
      socket.setNoDelay(true).on('error', () => {});
      socket.once('close', () => sockets.every(({ closed }) => closed) && links.delete(link));
    }
    carry(link);
  });

  const cutAll = () => {
    for (const link of links) link.cut();
  };
  return {
    port: await listenOnFreePort(server),
    cut: cutAll,
    cutOne() {
      [...links][Math.floor(Math.random() * links.size)]?.cut();
    },
    silence() {
      for (const { client, server } of links) {
        for (const socket of [client, server]) socket.unpipe().pause();
      }
    },
    refuse() {
      refusing = true;
      cutAll();
    },
    accept() {
      refusing = false;
    },
    async [Symbol.asyncDispose]() {
      server.close();
      cutAll();
      await once(server, 'close');
    },
  };
}

/** The same as `passOn`, but each request takes `ms` milliseconds longer, as if the server were far away. */
export function passOnAfter(ms: number): (link: Link) => void {
  return ({ client, server, cut }) => {
    for (const socket of [client, server]) socket.once('close', cut);
    client.on('data', (bytes) => setTimeout(() => server.write(bytes), ms));
    server.pipe(client);
  };
}

/** Forwards all bytes in both directions. When one side ends, the other one does as well. */
export function passOn({ client, server, cut }: Link): void {
  for (const socket of [client, server]) socket.once('close', cut);
  client.pipe(server).pipe(client);
}
