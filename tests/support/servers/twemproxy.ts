/** twemproxy in front of one server. It closes the connection after a command that it does not know. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { provide } from './install.js';
import { ask, onFreePort } from './ports.js';
import { startProcess } from './processes.js';

/** A request that the proxy understands, and its answer. */
const probes = {
  memcached: ['get nothing', 'END\r\n'],
  redis: ['*1\r\n$4\r\nPING', '+PONG\r\n'],
} as const;

export async function startTwemproxy(kind: keyof typeof probes, serverPort: number) {
  const program = 'nutcracker';
  await provide({ program, debianPackage: 'nutcracker' });
  const [request, answer] = probes[kind];
  const isUp = async (port: number) => (await ask(port, request)) === answer;
  return onFreePort((statisticsPort) => {
    const words = (host: string, port: number, folder = '') => {
      const file = join(folder, 'proxy.yml');
      writeFileSync(
        file,
        `pool:\n  listen: ${host}:${port}\n  redis: ${kind === 'redis'}\n  servers:\n    - 127.0.0.1:${serverPort}:1\n`,
      );
      // Debian's defaults for these files need root.
      const ownFiles = ['-o', join(folder, 'proxy.log'), '-p', join(folder, 'proxy.pid')];
      return ['-c', file, ...ownFiles, '-a', host, '-s', `${statisticsPort}`];
    };
    return startProcess({ program, arguments: words, isUp }, []);
  });
}
