/**
 * Starts Redis, Memcached, MariaDB and etcd for the tests. These are real servers, which stop with the process that
 * started them. A server comes from the environment, from Docker, from PATH, or from Debian's packages, in this order.
 * `DLOCK_TEST_SERVERS=local` leaves Docker out, and `docker` allows nothing else.
 */
import { prepareContainers } from './servers/containers.js';
import { provide } from './servers/install.js';
import {
  etcd,
  mariadb,
  memcached,
  mysqlWithoutTls,
  redis,
  type ServerKind,
} from './servers/kinds.js';
import { startProcess } from './servers/processes.js';

/** A server that only one test uses. The promise of each method resolves once its effect is complete. */
export interface OwnServer extends AsyncDisposable {
  readonly port: number;
  /** Stops the process. Connections stay open, but get no answers. */
  freeze(): Promise<void>;
  thaw(): Promise<void>;
  /** Ends the process at once, even if it is frozen. Its memory is lost. */
  kill(): Promise<void>;
  /**
   * Starts the server again with the same port and arguments, after killing it if it is running. It has kept its data,
   * except Redis and Memcached.
   */
  restart(): Promise<void>;
  /** Ends the server for good, as disposal and the end of this process do. */
  stop(): Promise<void>;
}

/** The URL of a Redis server that all tests of this process share. */
export function sharedRedis(): Promise<string> {
  return share(redis, async () => (await startRedis()).url);
}

/** The `host:port` of a Memcached server that all tests of this process share. */
export function sharedMemcached(): Promise<string> {
  return share(memcached, async () => (await startMemcached()).address);
}

export interface Needs {
  /**
   * The server must run as a process of this machine, whatever `DLOCK_TEST_SERVERS` says. In a container, it could not
   * reach a peer at 127.0.0.1, read the test's files, open a second port, or see its clients' addresses.
   */
  readonly onHost?: boolean;
}

/** @param args further arguments of `redis-server`. */
export async function startRedis(
  args: string[] = [],
  needs?: Needs,
): Promise<OwnServer & { url: string }> {
  const server = await start(redis, args, needs);
  return { ...server, url: `redis://127.0.0.1:${server.port}` };
}

/** @param args further arguments of `memcached`, such as `-C` or `-M -m 2`. */
export async function startMemcached(
  args: string[] = [],
  needs?: Needs,
): Promise<OwnServer & { address: string }> {
  const server = await start(memcached, args, needs);
  return { ...server, address: `127.0.0.1:${server.port}` };
}

/** The URL, without a database, of a MariaDB or MySQL server that all tests of this process share. */
export function sharedMysql(): Promise<string> {
  return share(mariadb, async () => (await startMysql()).url);
}

/** @param args further arguments of the server, such as `--transaction-isolation=SERIALIZABLE`. */
export async function startMysql(
  args: string[] = [],
  needs?: Needs,
): Promise<OwnServer & { url: string }> {
  const server = await start(mariadb, args, needs);
  return { ...server, url: `mysql://root@127.0.0.1:${server.port}` };
}

/** The option depends on the program, so this server runs on the host. */
export function startMysqlWithoutTls(): ReturnType<typeof startMysql> {
  return startMysql(mysqlWithoutTls, { onHost: true });
}

/** The URL of a single etcd node that all tests of this process share. */
export function sharedEtcd(): Promise<string> {
  return share(etcd, async () => (await startEtcd()).url);
}

/** Unlike Redis and Memcached, etcd keeps its data when it is killed or restarted. */
export async function startEtcd(
  args: string[] = [],
  needs?: Needs,
): Promise<OwnServer & { url: string }> {
  const server = await start(etcd, args, needs);
  return { ...server, url: `http://127.0.0.1:${server.port}` };
}

const shared = new Map<ServerKind, Promise<string>>();

/** A server from the environment can be shared, but tests must not stop it. */
function share(kind: ServerKind, startPlain: () => Promise<string>): Promise<string> {
  const address = dockerOnly() ? undefined : process.env[kind.variable];
  const found = shared.get(kind) ?? (address ? Promise.resolve(address) : startPlain());
  shared.set(kind, found);
  return found;
}

type Start = (args: string[]) => Promise<OwnServer>;
const ways = new Map<ServerKind, Promise<Start>>();

async function start(kind: ServerKind, args: string[], needs?: Needs): Promise<OwnServer> {
  const way = await (needs?.onHost ? prepareProcesses(kind) : provideServer(kind));
  return way(args);
}

async function prepareProcesses(kind: ServerKind): Promise<Start> {
  await provide(kind);
  return (args) => startProcess(kind, args);
}

/** Gets the image or the program of a server. If there is neither, it rejects and says how to install one. */
export function provideServer(kind: ServerKind): Promise<Start> {
  const way = ways.get(kind) ?? findWay(kind);
  ways.set(kind, way);
  return way;
}

async function findWay(kind: ServerKind): Promise<Start> {
  const failures: string[] = [];
  try {
    if (process.env.DLOCK_TEST_SERVERS !== 'local') return await prepareContainers(kind);
  } catch (error) {
    failures.push((error as Error).message);
  }
  if (dockerOnly()) throw new Error(`DLOCK_TEST_SERVERS=docker, but ${failures[0]}`);
  try {
    return await prepareProcesses(kind);
  } catch (error) {
    failures.push((error as Error).message);
  }
  throw new Error(nothingFound(kind, failures));
}

/** The CI sets this variable, so that a missing Docker is an error. */
function dockerOnly(): boolean {
  return process.env.DLOCK_TEST_SERVERS === 'docker';
}

function nothingFound({ name, variable, example, debianPackage }: ServerKind, failures: string[]) {
  return `There is no ${name} for the tests. Do one of these:
- set ${variable} to one that runs, such as ${example} (enough for the tests that only use it);
- let Docker run on this machine, or set DOCKER_HOST to where it does;
- install it: apt-get update && apt-get install -y ${debianPackage}
What was tried: ${failures.join('; ')}.`;
}
