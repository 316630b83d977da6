/** Reads the servers from the options of memcache-client. */
import { refusedSetUp } from '../../../base/errors/set-up.js';
import { warn } from '../../../base/errors/warnings.js';
import { checkClient } from '../../shared/clients.js';
import type { MemcacheClient } from './exchange.js';

/** @throws TypeError for another client, or for one with several servers. */
export function checkMemcacheClient(client: MemcacheClient): void {
  checkClient('memcache-client', client);
  if (checkServers(client)) return;
  warn(
    'MemcacheStore cannot see how many servers its client uses: with several, two processes may hold the same lock',
    'DLOCK_SERVERS_UNKNOWN',
  );
}

/**
 * Refuses a client with several servers. It sends each command to a random one, so a lock that is held on one server is
 * free on the next. The check is repeated, since the user may add servers to the list while the client is in use.
 *
 * @returns false if the client does not tell its servers.
 * @throws TypeError for several servers.
 */
export function checkServers({ options }: MemcacheClient): boolean {
  if (typeof options?.server === 'string') return true;
  const servers = serversOf(options?.server);
  if (servers.some((server) => server !== servers[0])) {
    const error = new TypeError(
      `MemcacheStore needs a client of one server, not ${servers.length}: a QuorumStore takes a store for each`,
    );
    throw refusedSetUp('several-servers', error);
  }
  return servers.length > 0;
}

/** A client that Dlock has created itself. */
interface OwnClient extends MemcacheClient {
  cmd(command: string): Promise<unknown>;
  shutdown(): void;
}

/** The class of memcache-client itself. A subclass may have another constructor, and a Proxy may wrap that. */
function classOf(client: MemcacheClient): (new (options: object) => OwnClient) | undefined {
  const prototypes: object[] = [];
  for (let each = Object.getPrototypeOf(client); each; each = Object.getPrototypeOf(each))
    prototypes.push(each);
  const own = prototypes.findLast((each) =>
    ['xsend', 'cmd'].every((name) => Object.hasOwn(each, name)),
  );
  return own?.constructor as never;
}

export function canCopy(client: MemcacheClient): boolean {
  return checkServers(client) && classOf(client) !== undefined;
}

/** Creates a client for the same server, with a connection of its own. @throws TypeError unless `canCopy` is true. */
export function copyOf(client: MemcacheClient, timeoutMs: number): OwnClient {
  const Client = classOf(client);
  if (!Client) throw new TypeError('the client cannot be copied');
  return new Client({ ...client.options, connectTimeout: timeoutMs, cmdTimeout: timeoutMs });
}

/** The `host:port` of the client's only server. An IPv6 address has no brackets. */
export function addressOf({ options }: MemcacheClient): string {
  return `${serversOf(options?.server)[0]}`;
}

/** Returns the addresses in the `server` option of memcache-client, in any of its forms. */
function serversOf(server: unknown): readonly unknown[] {
  if (typeof server === 'string') return [server];
  const { server: single, servers } = Object(server) as { server?: unknown; servers?: unknown };
  if (single) return serversOf(single);
  return Array.isArray(servers) ? servers.flatMap(serversOf) : [];
}
