/** The kinds of servers for the tests: how to name, start and check each of them. */
import { existsSync, realpathSync } from 'node:fs';
import { cp, readFile, rm } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { execa } from 'execa';
import { initialData } from './cache.js';
import { locate } from './install.js';
import { ask } from './ports.js';

export interface ServerKind {
  readonly name: string;
  /** The environment variable with the address of a running server, and an example of its value. */
  readonly variable: string;
  readonly example: string;
  readonly image: string;
  /** The environment of the image. An image that has one starts the program by its entry point. */
  readonly imageEnvironment?: Record<string, string>;
  /** The port inside the container. */
  readonly containerPort: number;
  readonly program: string;
  readonly debianPackage: string;
  /** The directory in which the data directory is created. Default: the temporary directory. */
  readonly folderIn?: string | undefined;
  /** Runs before the first start of a local process, for example to fill the data directory. */
  prepare?(folder: string): Promise<void>;
  /**
   * The arguments that make it listen there, and run as the current user.
   *
   * @param folder its data directory, which is also its working directory; undefined in a container.
   */
  arguments(host: string, port: number, folder?: string): string[];
  /**
   * Whether it answers a real request on that port. For a local process, the answer must also come from that process,
   * since another one may have taken the port.
   */
  isUp(port: number, processId?: number): Promise<boolean>;
}

export const redis: ServerKind = {
  name: 'Redis',
  variable: 'DLOCK_TEST_REDIS_URL',
  example: 'redis://127.0.0.1:6379',
  image: process.env.DLOCK_TEST_REDIS_IMAGE ?? 'redis:7',
  containerPort: 6379,
  program: process.env.DLOCK_TEST_REDIS_PROGRAM ?? 'redis-server',
  debianPackage: 'redis-server redis-tools',
  // In protected mode, the server would refuse connections from outside its container.
  arguments: (host, port) =>
    `--bind ${host} --port ${port} --protected-mode no --appendonly no --save`
      .split(' ')
      .concat(''),
  isUp: (port, processId) => answers(port, 'INFO server', /^process_id:(\d+)/m, processId),
};

/**
 * Memcached reads the monotonic clock once a second, about a millisecond later each time. When that moment passes a full
 * second, its clock skips one, and a reservation can end at once. The tests of the queue need a reservation to last. A
 * server that starts in the first half of a second does not skip for several minutes.
 */
async function untilEarlyInSecond(): Promise<void> {
  for (;;) {
    const milliseconds = process.hrtime()[1] / 1e6;
    if (milliseconds < 500) return;
    await sleep(1_000 - milliseconds);
  }
}

export const memcached: ServerKind = {
  name: 'Memcached',
  variable: 'DLOCK_TEST_MEMCACHED',
  example: '127.0.0.1:11211',
  image: process.env.DLOCK_TEST_MEMCACHED_IMAGE ?? 'memcached:1.6',
  containerPort: 11211,
  program: 'memcached',
  debianPackage: 'memcached',
  prepare: untilEarlyInSecond,
  // As root, it requires a user. Otherwise it ignores this option.
  arguments: (host, port) => `-l ${host} -p ${port} -U 0 -u root`.split(' '),
  isUp: (port, processId) => answers(port, 'stats', /^STAT pid (\d+)/m, processId),
};

/** The server of MySQL, which Debian does not have. Without it, the tests use MariaDB. */
const mysqld = process.env.DLOCK_TEST_MYSQL_PROGRAM;

/** MySQL 8.4 no longer has `--skip-ssl`. */
export const mysqlWithoutTls = [mysqld ? '--tls-version=' : '--skip-ssl'];

const mysqlPath = (): string => locate(mariadb.program) ?? mariadb.program;

function mysqlFiles(folder: string): string[] {
  return [
    '--no-defaults',
    `--basedir=${resolve(realpathSync(mysqlPath()), '../..')}`,
    `--datadir=${folder}`,
    // Servers that share this directory delete each other's temporary tables.
    `--tmpdir=${folder}`,
    // By default, each server writes a log of 100 MB.
    mysqld ? '--loose-innodb-redo-log-capacity=16M' : '--innodb-log-file-size=16M',
    ...(process.getuid?.() === 0 ? ['--user=root'] : []),
  ];
}

async function createMysqlData(folder: string): Promise<void> {
  const [program, ...options] = mysqld
    ? [mysqld, '--initialize-insecure']
    : [
        'mariadb-install-db',
        '--auth-root-authentication-method=normal',
        '--skip-test-db',
        '--force',
      ];
  await execa(program, [...mysqlFiles(folder), ...options], { stdin: 'ignore' });
  // This file holds the server's UUID, which must differ between the copies.
  await rm(join(folder, 'auto.cnf'), { force: true });
}

export const mariadb: ServerKind = {
  name: 'MariaDB or MySQL',
  variable: 'DLOCK_TEST_MYSQL_URL',
  example: 'mysql://root@127.0.0.1:3306',
  image: process.env.DLOCK_TEST_MYSQL_IMAGE ?? 'mysql:8',
  imageEnvironment: { MYSQL_ALLOW_EMPTY_PASSWORD: 'yes', MARIADB_ALLOW_EMPTY_ROOT_PASSWORD: 'yes' },
  containerPort: 3306,
  program: mysqld ?? 'mariadbd',
  debianPackage: 'mariadb-server',
  async prepare(folder) {
    await cp(await initialData(mysqlPath(), createMysqlData), folder, { recursive: true });
  },
  arguments: (host, port, folder) => [
    ...(folder ? [...mysqlFiles(folder), `--socket=${folder}/socket`] : ['--skip-name-resolve']),
    `--bind-address=${host}`,
    `--port=${port}`,
    ...'--performance-schema=OFF --innodb-buffer-pool-size=16M'.split(' '),
    // MySQL's X protocol would use another port. MariaDB does not know the option.
    '--loose-mysqlx=OFF',
    // Commits are written at once, but not flushed to disk: a killed server loses nothing, only a crashed machine
    // would.
    '--innodb-flush-log-at-trx-commit=2',
  ],
  async isUp(port, processId) {
    // Importing the client takes a while. Tests without this server should not pay for it.
    const { createConnection } = await import('mysql2/promise');
    try {
      const connection = await createConnection({ host: '127.0.0.1', port, user: 'root' });
      const [rows] = await connection.query('SELECT @@pid_file AS file');
      connection.destroy();
      if (processId === undefined) return true;
      const [{ file }] = rows as [{ file: string }];
      return Number(await readFile(file, 'utf8')) === processId;
    } catch {
      return false; // not up yet, or the server of another process
    }
  },
};

/** The name of all etcd nodes that this process starts. */
const etcdName = `dlock-tests-${process.pid}`;

export const etcd: ServerKind = {
  name: 'etcd',
  variable: 'DLOCK_TEST_ETCD',
  example: 'http://127.0.0.1:2379',
  image: process.env.DLOCK_TEST_ETCD_IMAGE ?? 'quay.io/coreos/etcd:v3.5.28',
  containerPort: 2379,
  program: 'etcd',
  debianPackage: 'etcd-server',
  // In memory if possible, to avoid waiting for the disk.
  folderIn: existsSync('/dev/shm') ? '/dev/shm' : undefined,
  arguments: (host, port, folder) => [
    ...(folder ? ['--data-dir', folder] : []),
    ...`--name ${etcdName} --log-level error --listen-client-urls http://${host}:${port} --advertise-client-urls http://127.0.0.1:${port} --listen-peer-urls http://127.0.0.1:0`.split(
      ' ',
    ),
  ],
  // A node is healthy once its cluster has a leader. Its command line, with the name, identifies our server.
  async isUp(port) {
    const [health, variables] = await Promise.all(
      ['health', 'debug/vars'].map((path) => read(`http://127.0.0.1:${port}/${path}`)),
    );
    return /"health":"?true/.test(health ?? '') && variables?.includes(etcdName) === true;
  },
};

/** The body of a page; undefined if there is none within a second. */
async function read(url: string): Promise<string | undefined> {
  try {
    return await (await fetch(url, { signal: AbortSignal.timeout(1_000) })).text();
  } catch {
    return undefined; // refused, cut off, or too late: the caller only waits for an answer
  }
}

/** An answer without a process id comes from one of our own servers that requires a password or TLS. */
async function answers(port: number, question: string, named: RegExp, processId?: number) {
  const answer = await ask(port, question);
  if (answer === undefined) return false;
  const id = named.exec(answer)?.[1];
  return processId === undefined || id === undefined || Number(id) === processId;
}
