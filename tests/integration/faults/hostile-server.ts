/** A server that grants every lock, and gives wrong answers when a test tells it to. */
import { once } from 'node:events';
import { createServer, type Socket } from 'node:net';
import type { Protocol, Words } from '../../support/proxy/protocol.js';
import { resp } from '../../support/proxy/resp.js';
import { listenOnFreePort } from '../../support/servers/ports.js';

/** The bytes that are sent instead of the right answer. */
export interface Hostility {
  readonly bytes: string;
  /** What the server does after that. `silent`: it sends nothing more, and the connection stays open. */
  readonly next: 'goes on' | 'cuts' | 'is silent';
}

export interface HostileServer extends AsyncDisposable {
  readonly port: number;
  /** The next answer to each command; undefined for the right one. */
  answer(how: (words: Words) => Hostility | undefined): void;
}

export async function startHostileServer(protocol: Protocol): Promise<HostileServer> {
  let hostile: (words: Words) => Hostility | undefined = () => undefined;
  const honest = protocol === resp ? honestRedis : honestMemcached();
  const sockets = new Set<Socket>();

  const server = createServer((socket) => {
    sockets.add(socket);
    socket.on('error', () => {});
    let rest: Buffer = Buffer.alloc(0);
    let silent = false;
    socket.on('data', (bytes: Buffer) => {
      rest = Buffer.concat([rest, bytes]);
      let command = protocol.readCommand(rest);
      for (; command && !silent; command = protocol.readCommand(rest)) {
        rest = rest.subarray(command.end);
        const answer = hostile(command.words);
        socket.write(Buffer.from(answer?.bytes ?? honest(command.words), 'latin1'));
        if (answer?.next === 'cuts') socket.end();
        silent = answer?.next === 'is silent';
      }
    });
  });
  return {
    port: await listenOnFreePort(server),
    answer(how) {
      hostile = how;
    },
    async [Symbol.asyncDispose]() {
      server.close();
      for (const socket of sockets) socket.destroy();
      await once(server, 'close');
    },
  };
}

function honestRedis([name = '']: Words): string {
  if (/^eval/i.test(name)) return ':1\r\n';
  return /^info$/i.test(name) ? '$11\r\nrole:master\r\n' : '+OK\r\n';
}

function honestMemcached(): (words: Words) => string {
  let holder = '';
  return ([name, key, ...rest]) => {
    // Not `cas`: stores of earlier cases still release their locks in the background, with their own tokens.
    if (name === 'add') holder = rest.at(-1) ?? '';
    if (name !== 'gets') return 'STORED\r\n';
    return `VALUE ${rest.at(-1) ?? key} 0 ${holder.length} 7\r\n${holder}\r\nEND\r\n`;
  };
}
