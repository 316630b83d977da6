/** The servers of a run: processes of this machine, which end with it. */
import { readdirSync, readFileSync } from 'node:fs';
import { temporaryDirectory } from '../tests/support/servers/directories.js';
import { startDynamodb } from '../tests/support/servers/dynamodb.js';
import { startMongodb, withoutMongodb } from '../tests/support/servers/mongodb.js';
import { startPostgres } from '../tests/support/servers/postgres.js';
import {
  type Needs,
  startEtcd,
  startMemcached,
  startMysql,
  startRedis,
} from '../tests/support/servers.js';
import { openMysql, openPg } from './contestants/clients.js';
import type { Addresses, Contestant } from './contestants/contestant.js';

/** A container's port forwarding would add to the measured times. */
export const onHost: Needs = { onHost: true };

/** All of them, with the tables of the locks. */
export async function startServers(): Promise<{ addresses: Addresses; stop(): Promise<unknown> }> {
  if (withoutMongodb) throw new Error(`The bench needs MongoDB: ${withoutMongodb}`);
  const servers = await Promise.all([
    startRedis([], onHost),
    startMemcached([], onHost),
    startPostgres(['-c', 'max_connections=200']),
    startMysql([], onHost),
    startEtcd([], onHost),
    startMongodb(),
    startDynamodb(),
  ]);
  const [redis, memcached, postgres, mysql, etcd, mongodb, dynamodb] = servers;
  const { schema: postgresSchema } = await import('dlock-js/postgres');
  const pool = await openPg(postgres.port);
  await pool.query(postgresSchema());
  await pool.query(
    'CREATE TABLE bare_locks (name text PRIMARY KEY, token text, ends timestamptz) WITH (fillfactor = 50)',
  );
  await pool.end();

  const { schema: mysqlSchema } = await import('dlock-js/mysql');
  const { createConnection } = await import('mysql2/promise');
  const root = await createConnection(mysql.url);
  await root.query('CREATE DATABASE dlock_bench');
  await root.end();
  const database = await openMysql(mysql.port);
  await database.query(mysqlSchema());
  await database.query(
    'CREATE TABLE bare_locks (name varchar(100) PRIMARY KEY, token varchar(36), ends datetime(3))',
  );
  await database.end();
  const addresses = {
    redis: redis.port,
    memcached: memcached.port,
    postgres: postgres.port,
    mysql: mysql.port,
    etcd: etcd.port,
    mongodb: Number(mongodb.members[0]?.port),
    dynamodb: dynamodb.port,
    directory: temporaryDirectory(),
  };
  return { addresses, stop: () => Promise.all(servers.map((each) => each[Symbol.asyncDispose]())) };
}

const programs: Partial<Record<Contestant['server'], string>> = {
  redis: 'redis-server',
  memcached: 'memcached',
  postgres: 'postgres',
  mysql: 'mariadbd',
  etcd: 'etcd',
};

/**
 * The processor time that all servers of this kind have taken, in microseconds. 0 without a server, and where the
 * system does not tell it (all but Linux).
 */
export function processorTimeOf(server: Contestant['server']): number {
  const program = programs[server];
  if (!program) return 0;
  let nanoseconds = 0;
  for (const pid of processesOf(program)) {
    for (const thread of list(`/proc/${pid}/task`)) {
      nanoseconds += Number.parseInt(read(`/proc/${pid}/task/${thread}/schedstat`), 10) || 0;
    }
  }
  return nanoseconds / 1_000;
}

function processesOf(program: string): string[] {
  const processes = list('/proc').filter((name) => /^\d+$/.test(name));
  return processes.filter((pid) => read(`/proc/${pid}/comm`).trim() === program);
}

function list(directory: string): string[] {
  try {
    return readdirSync(directory);
  } catch {
    return [];
  }
}

/** Empty if the process has ended. */
function read(file: string): string {
  try {
    return readFileSync(file, 'utf8');
  } catch {
    return '';
  }
}
