/** A proxy that only counts commands. It is fast enough for clients that poll. */
import type { Protocol } from './protocol.js';
import { passOn, passOnAfter, startProxy, type TcpProxy } from './proxy.js';

/** What it needs of a protocol. */
export type Framing = Pick<Protocol, 'commandEnd'>;

export interface CountingProxy extends TcpProxy {
  /** The number of commands since the start, on all connections. */
  readonly commands: number;
}

/**
 * @param target the port of the server.
 * @param delay is added to each round trip, in milliseconds.
 */
export async function startCountingProxy(
  target: number,
  protocol: Framing,
  delay = 0,
): Promise<CountingProxy> {
  let commands = 0;
  const proxy = await startProxy(target, (link) => {
    const count = counter(protocol);
    link.client.on('data', (bytes: Buffer) => {
      commands += count(bytes);
    });
    (delay > 0 ? passOnAfter(delay) : passOn)(link);
  });
  return {
    ...proxy,
    get commands() {
      return commands;
    },
  };
}

/** Counts the commands of one connection, whose bytes arrive in pieces of any size. */
export function counter(
  protocol: Framing,
  onCommand?: (bytes: Buffer) => void,
): (piece: Buffer) => number {
  let begun: Buffer = Buffer.alloc(0);
  return (piece) => {
    const bytes = begun.length > 0 ? Buffer.concat([begun, piece]) : piece;
    let count = 0;
    let start = 0;
    for (;;) {
      const end = protocol.commandEnd(bytes, start);
      if (end === undefined) break;
      onCommand?.(bytes.subarray(start, end));
      count += 1;
      start = end;
    }
    // A copy, since a slice would keep the whole piece in memory.
    begun = Buffer.from(bytes.subarray(start));
    return count;
  };
}
