/** Hosts and sockets: formats them for messages, and finds out whether two of them are the same. */
import { statSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';

export interface Host {
  readonly host: string;
  readonly port: number;
}

/** A Unix domain socket. */
export interface Socket {
  readonly path: string;
}

export function hostAndPort({ host, port }: Host): string {
  return `${host.includes(':') ? `[${host}]` : host}:${port}`;
}

export function hostsAndPorts(hosts: readonly Host[]): string {
  return hosts.map(hostAndPort).join();
}

/** Names and addresses of this machine. */
const loopback = /^(localhost|ip6-localhost|127\.0\.0\.1|0\.0\.0\.0|\[::1?\]|\[::ffff:7f00:1\])$/;

/** Normalises a host and port for comparison. Does not ask the DNS, so two names of one host remain different. */
export function identityOfHost({ host, port }: Host): string {
  // The parser of URLs writes names in lower case, and normalises addresses.
  const url = `http://${hostAndPort({ host, port })}`;
  const normal = URL.parse(url)?.hostname.replace(/\.$/, '') ?? host;
  return `${loopback.test(normal) ? 'localhost' : normal}:${port}`;
}

/**
 * Identifies a file or directory by its inode. If it does not exist yet, uses the inode of its nearest existing parent,
 * followed by the rest of the path.
 */
export function identityOfFile(path: string): string {
  for (let existing = path; ; existing = dirname(existing)) {
    try {
      // After a plain stat of a socket, Node.js does not resolve symbolic links in its next import.
      const { dev, ino } = statSync(existing, { bigint: true });
      return join(`${dev}:${ino}`, relative(existing, path));
    } catch (error) {
      // Under the permission model of Node.js, a process may not look at the parents of its directory.
      if (Object(error).code === 'ERR_ACCESS_DENIED') return join(path, '.');
      if (existing === dirname(existing)) throw error;
    }
  }
}
