/** A proxy in front of one server, which can also hold bytes back, and put TLS in front of the server. */
import { once } from 'node:events';
import { connect, createServer, type Socket } from 'node:net';
import { type SecureContext, TLSSocket } from 'node:tls';
import { passOn, startProxy, type TcpProxy } from '../../support/proxy/proxy.js';
import { listenOnFreePort } from '../../support/servers/ports.js';

export interface Route extends Omit<TcpProxy, typeof Symbol.asyncDispose> {
  /** The port of the server itself. */
  readonly target: number;
  /** How many connections are open. */
  readonly connections: number;
  /** Whether a client has named localhost in a TLS handshake. */
  readonly hasSeenName: boolean;
  /** Holds back all bytes, also on new connections, until the returned function is called. */
  hold(): () => void;
  /** Cuts new connections, and leaves the open ones alone, until the returned function is called. */
  fill(): () => void;
  /** New connections must use TLS, and get this certificate. Without one, they go straight to the server again. */
  secure(certificate?: SecureContext): void;
  /** Closes the port for good. */
  close(): Promise<void>;
}

/** The extension `server_name` of a handshake, which is not encrypted. */
const serverName = '\0\0\x09localhost';

/** @param beforeTls what the protocol exchanges before the handshake. `plain` lets a connection through without TLS. */
export async function startRoute(
  target: number,
  beforeTls: (client: Socket) => Promise<'plain' | undefined> = async () => undefined,
): Promise<Route> {
  let secureContext: SecureContext | undefined;
  const front = createServer(async (socket) => {
    const kind = await beforeTls(socket.on('error', () => {})).catch(() => socket.destroy());
    const sockets = [
      kind === 'plain' ? socket : new TLSSocket(socket, { isServer: true, secureContext }),
      connect(target, '127.0.0.1'),
    ] as const;
    const cut = () => sockets.map((each) => each.destroy());
    for (const each of sockets) each.setNoDelay(true).on('error', cut);
    passOn({ client: sockets[0], server: sockets[1], cut });
  });
  const frontPort = await listenOnFreePort(front.unref());

  const toServers = new Set<Socket>();
  let isHeld = false;
  let isFull = false;
  let hasSeenName = false;
  const proxy = await startProxy(
    () => (secureContext ? frontPort : target),
    (link) => {
      const { client, server } = link;
      if (isFull) return link.cut();
      toServers.add(server.once('close', () => toServers.delete(server)));
      if (isHeld) server.cork();
      passOn(link);
      client.on('data', (bytes: Buffer) => {
        hasSeenName ||= bytes.includes(serverName);
      });
    },
  );
  let closing: PromiseLike<void> | undefined;
  return {
    ...proxy,
    target,
    get connections() {
      return toServers.size;
    },
    get hasSeenName() {
      return hasSeenName;
    },
    hold() {
      isHeld = true;
      for (const socket of toServers) socket.cork();
      return () => {
        isHeld = false;
        for (const socket of toServers) socket.uncork();
      };
    },
    fill() {
      isFull = true;
      return () => {
        isFull = false;
      };
    },
    secure(certificate) {
      secureContext = certificate;
    },
    async close() {
      closing ??= proxy[Symbol.asyncDispose]();
      await closing;
    },
  };
}

/** A client of PostgreSQL first asks whether the server has TLS. */
export async function agreeToTls(client: Socket): Promise<undefined> {
  await once(client, 'data');
  client.write('S');
}

/** Sentinels reach their master without TLS. If they lose it, they tell clients that there is no master. */
export async function admitSentinels(client: Socket): Promise<'plain' | undefined> {
  await once(client, 'readable');
  const start: Buffer = client.read();
  client.unshift(start);
  return start.toString().startsWith('*') ? 'plain' : undefined;
}
