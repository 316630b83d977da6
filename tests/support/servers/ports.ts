/** Finds a free port for a server, and waits until the server answers there. */
import { randomInt } from 'node:crypto';
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { connect, createServer, type Server } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';

/** How long a server may need to start, in milliseconds. The image of MySQL first creates its data. */
const startTimeout = 90_000;

/** The error of a server, or of Docker, whose port is taken. */
const taken = /already (in use|allocated)/i;

/**
 * Starts something on a free port, and tries another port if that one has been taken meanwhile.
 *
 * The ports are below the range for outgoing connections. Otherwise a client of a killed server could get that very
 * port for its own end, connect to itself, and keep the server from starting again.
 */
export async function onFreePort<T>(start: (port: number) => Promise<T>): Promise<T> {
  for (let tries = 1; ; tries++) {
    const port = randomInt(20_000, 32_000);
    if (!(await reserve(port)) || !(await isFree(port))) continue;
    try {
      return await start(port);
    } catch (error) {
      if (tries === 10 || !taken.test((error as Error).message)) throw error;
    }
  }
}

/** Lets a server of this process listen, and resolves to its port. */
export function listenOnFreePort(server: Server): Promise<number> {
  return onFreePort(async (port) => {
    await once(server.listen(port, '127.0.0.1'), 'listening');
    return port;
  });
}

/**
 * Keeps other tests off the port until this process ends: its server may restart, and the clients of a stopped server
 * may go on connecting. The reservation is the UDP port of the same number.
 */
async function reserve(port: number): Promise<boolean> {
  const socket = createSocket('udp4').unref();
  try {
    await once(socket.bind(port, '127.0.0.1'), 'listening');
    return true;
  } catch (error) {
    socket.close();
    if ((error as NodeJS.ErrnoException).code === 'EADDRINUSE') return false;
    throw error;
  }
}

async function isFree(port: number): Promise<boolean> {
  const server = createServer().listen(port, '127.0.0.1');
  try {
    await once(server, 'listening');
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'EADDRINUSE') return false;
    throw error;
  }
  server.close();
  await once(server, 'close');
  return true;
}

/** False if the server ends first, or does not answer in time. */
export async function comesUp(
  isUp: () => Promise<boolean>,
  runs: () => Promise<boolean>,
): Promise<boolean> {
  const end = performance.now() + startTimeout;
  while (performance.now() < end) {
    if (await isUp()) return true;
    if (!(await runs())) return false;
    await sleep(20);
  }
  return false;
}

/** The beginning of the answer to a line; undefined if there is none within `timeout` milliseconds. */
export async function ask(
  port: number,
  question: string,
  timeout = 1_000,
): Promise<string | undefined> {
  const socket = connect(port, '127.0.0.1');
  const timer = setTimeout(() => socket.destroy(), timeout);
  try {
    socket.write(`${question}\r\n`);
    for await (const chunk of socket) return String(chunk);
    return undefined;
  } catch {
    return undefined; // refused, cut off, or too late: the caller only waits for an answer
  } finally {
    clearTimeout(timer);
    socket.destroy();
  }
}
