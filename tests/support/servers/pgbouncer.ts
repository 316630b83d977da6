/** Starts PgBouncer in front of a PostgreSQL server. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Client } from 'pg';
import type { OwnServer } from '../servers.js';
import { provide } from './install.js';
import { type Runnable, startProcess } from './processes.js';

type Mode = 'transaction' | 'session';

/** @param server the port of the PostgreSQL. */
export async function startPgBouncer(
  server: number,
  mode: Mode = 'transaction',
): Promise<OwnServer & { url: string }> {
  const program = 'pgbouncer';
  await provide({ program, debianPackage: 'pgbouncer' });
  const kind: Runnable = {
    program,
    user: 'postgres',
    // The user may not have access to the TMPDIR of root.
    folderIn: '/tmp',
    arguments(host, port, folder = '') {
      const file = join(folder, 'pgbouncer.ini');
      writeFileSync(file, settings(host, port, server, mode));
      return [file];
    },
    isUp: answers,
  };
  const own = await startProcess(kind, []);
  return { ...own, url: `postgres://postgres@127.0.0.1:${own.port}/postgres` };
}

function settings(host: string, port: number, server: number, mode: Mode): string {
  return `[databases]
* = host=${host} port=${server} user=postgres
[pgbouncer]
listen_addr = ${host}
listen_port = ${port}
unix_socket_dir =
auth_type = any
pool_mode = ${mode}
default_pool_size = 10
max_client_conn = 500
`;
}

async function answers(port: number): Promise<boolean> {
  const client = new Client({ host: '127.0.0.1', port, user: 'postgres', database: 'postgres' });
  client.on('error', () => {});
  try {
    await client.connect();
    await client.query('SELECT 1');
    return true;
  } catch {
    return false; // not up yet
  } finally {
    await client.end().catch(() => {});
  }
}
