/** What stays in a store if an application locks a new name for each order. Each contestant gets new, empty servers. */
import { randomUUID } from 'node:crypto';
import { readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import type { RowDataPacket } from 'mysql2/promise';
import {
  openDynamodb,
  openEtcd,
  openIoredis,
  openMemcached,
  openMongodb,
  openMysql,
  openPg,
} from '../contestants/clients.js';
import type { Addresses, Contestant, Session } from '../contestants/contestant.js';
import { contestants, underLoad } from '../contestants/index.js';
import { startServers } from '../servers.js';
import type { Row } from '../table.js';
import { Worker } from '../workers.js';
import { failed, type Measure } from './measure.js';

/** These get fewer names, so that the measure ends in time. */
const slowServers = ['etcd', 'file', 'mongodb', 'dynamodb'];
const atOnce = 10;
/** PostgreSQL is vacuumed after each round, as it would be from time to time in a real application. */
const rounds = 10;

interface Usage {
  /** Keys, rows, documents or directories. */
  readonly entries: number;
  readonly bytes: number;
  /** In how many seconds one of the entries expires. Only Redis is asked. */
  readonly life?: number;
}

export const measure: Measure = {
  tasks: { lockOrders },
  async run({ progress }) {
    const rows: Row[] = [];
    for (const contestant of new Set([...underLoad, ...contestants])) {
      if (contestant.server === 'none' || contestant.name.startsWith('bare')) continue;
      progress(contestant.name);
      const cells = await cellsOf(contestant, usageOf[contestant.server]).catch(failed);
      rows.push({ contestant, cells });
    }
    const title = 'Each name is locked and released once';
    const text =
      'Each name is `order` and a UUID. The bytes are the growth of the memory for Redis and Memcached, and of the files for SQL, etcd and directories. PostgreSQL is vacuumed ten times meanwhile. For MongoDB, they are the uncompressed documents and the index of their names. For DynamoDB, they are the names and values of the attributes.';
    return [
      { title, text, columns: ['names', 'entries left', 'bytes a name', 'expire in, s'], rows },
    ];
  },
};

async function lockOrders(session: Session, count: number): Promise<void> {
  const work = async () => {
    for (let done = 0; done < count; done += atOnce) await session.cycle(`order ${randomUUID()}`);
  };
  await Promise.all(Array.from({ length: atOnce }, work));
}

async function cellsOf(contestant: Contestant, read: ReadUsage): Promise<string[]> {
  const names = slowServers.includes(contestant.server) ? 2_000 : 10_000;
  const { addresses, stop } = await startServers();
  let worker: Worker | undefined;
  try {
    worker = await Worker.start('leftovers', contestant, addresses);
    // Redis needs memory for the scripts, and for the statistics of each command that it has run.
    await worker.ask('lockOrders', atOnce);
    await read(addresses);
    const before = await read(addresses);
    let after = before;
    for (let round = 0; round < rounds; round++) {
      await worker.ask('lockOrders', names / rounds);
      after = await read(addresses);
    }
    const entries = Math.max(0, after.entries - before.entries);
    const figures = [names, entries, Math.max(0, after.bytes - before.bytes) / names];
    if (entries > 0 && after.life) figures.push(after.life);
    return figures.map((each) => Math.round(each).toLocaleString('en-US'));
  } finally {
    worker?.end();
    await stop();
  }
}

type ReadUsage = (addresses: Addresses) => Promise<Usage>;

const usageOf: Record<Exclude<Contestant['server'], 'none'>, ReadUsage> = {
  async redis({ redis }) {
    const client = await openIoredis(redis);
    const bytes = Number(/^used_memory:(\d+)/m.exec(await client.info('memory'))?.[1]);
    const key = await client.randomkey();
    const usage = {
      entries: await client.dbsize(),
      bytes,
      ...(key && { life: await client.ttl(key) }),
    };
    await client.quit();
    return usage;
  },
  async memcached({ memcached }) {
    const client = await openMemcached(memcached);
    const { STAT } = await client.cmd<{ STAT: [string, string][] }>('stats');
    client.shutdown();
    const stats = new Map(STAT);
    return { entries: Number(stats.get('curr_items')), bytes: Number(stats.get('bytes')) };
  },
  async postgres({ postgres }) {
    const pool = await openPg(postgres);
    await pool.query('VACUUM dlock_locks');
    const { rows } = await pool.query(
      `SELECT count(*), pg_total_relation_size('dlock_locks') AS bytes FROM dlock_locks`,
    );
    await pool.on('error', () => {}).end();
    return { entries: Number(rows[0].count), bytes: Number(rows[0].bytes) };
  },
  async mysql({ mysql }) {
    const pool = await openMysql(mysql);
    await pool.query('ANALYZE TABLE dlock_locks');
    // The size of the whole table grows by a megabyte at a time, so this counts the pages that have rows.
    const [[row]] = await pool.query<RowDataPacket[]>(
      `SELECT (SELECT COUNT(*) FROM dlock_locks) AS entries, stat_value * @@innodb_page_size AS bytes
       FROM mysql.innodb_index_stats WHERE table_name = 'dlock_locks' AND stat_name = 'n_leaf_pages'`,
    );
    await pool.end();
    return { entries: Number(row?.entries), bytes: Number(row?.bytes) };
  },
  async etcd({ etcd }) {
    const ask = openEtcd(etcd);
    const allKeys = { key: btoa('\0'), range_end: btoa('\0'), count_only: true };
    const { count = 0 } = await ask('kv/range', allKeys);
    return { entries: Number(count), bytes: Number((await ask('maintenance/status', {})).dbSize) };
  },
  async mongodb({ mongodb }) {
    const client = await openMongodb(mongodb);
    await client.db('admin').command({ fsync: 1 });
    const { objects, dataSize, indexSize } = await client.db().stats();
    await client.close();
    return { entries: objects, bytes: dataSize + indexSize };
  },
  async dynamodb({ dynamodb }) {
    const { paginateScan } = await import('@aws-sdk/client-dynamodb');
    const client = await openDynamodb(dynamodb);
    const usage = { entries: 0, bytes: 0 };
    for await (const { Items = [] } of paginateScan({ client }, { TableName: 'dlock_locks' })) {
      usage.entries += Items.length;
      for (const [name, { S, N }] of Items.flatMap((item) => Object.entries(item))) {
        usage.bytes += Buffer.byteLength(name + (S ?? N));
      }
    }
    client.destroy();
    return usage;
  },
  async file({ directory }) {
    const paths = ['', ...readdirSync(directory, { recursive: true, encoding: 'utf8' })];
    const blocks = paths.reduce((sum, path) => sum + statSync(join(directory, path)).blocks, 0);
    return { entries: readdirSync(directory).length, bytes: 512 * blocks };
  },
};
