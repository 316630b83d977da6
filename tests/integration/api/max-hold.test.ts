/** `maxHold` on real servers: another process gets the lock in time, even if the holder hangs. */
import assert from 'node:assert/strict';
import { after, describe, test } from 'node:test';
import { pathToFileURL } from 'node:url';
import { acquire } from 'dlock-js';
import { schema } from 'dlock-js/postgres';
import { connectStore } from '../../support/connect.js';
import { openDatabase } from '../../support/mysql.js';
import { temporaryDirectory } from '../../support/servers/directories.js';
import { startMongodb, withoutMongodb } from '../../support/servers/mongodb.js';
import { openSchema } from '../../support/servers/postgres.js';
import { sharedEtcd, sharedMemcached, sharedRedis } from '../../support/servers.js';
import { nextMessage, startWorker } from '../../support/workers.js';

const worker = new URL('./workers/hanging.ts', import.meta.url);
const ttl = 600_000;
const maxHold = 5_000;

interface Engine {
  readonly open: () => Promise<string>;
  readonly skip?: string | false;
}

const places: AsyncDisposable[] = [];
const placed = async (open: () => Promise<AsyncDisposable & { url: string }>) => {
  const place = await open();
  places.push(place);
  return place.url;
};
after(() => Promise.all(places.map((place) => place[Symbol.asyncDispose]())));

async function inSchema() {
  const place = await openSchema();
  await place.pool.query(schema());
  return place;
}

const engines: Record<string, Engine> = {
  Redis: { open: sharedRedis },
  Memcached: { open: async () => `memcache://${await sharedMemcached()}` },
  files: { open: async () => pathToFileURL(temporaryDirectory()).href },
  PostgreSQL: { open: () => placed(inSchema) },
  MySQL: { open: () => placed(openDatabase) },
  etcd: { open: async () => (await sharedEtcd()).replace('http:', 'etcd:') },
  MongoDB: { open: () => placed(startMongodb), skip: withoutMongodb },
};

describe('another process gets the lock after maxHold, long before the ttl ends', {
  concurrency: 4,
}, () => {
  for (const [name, { open, skip = false }] of Object.entries(engines)) {
    for (const how of ['ignores its signal', 'is stopped'] as const) {
      test(`${name}: if the holder ${how}`, { skip }, async (t) => {
        const url = await open();
        const lock = `hung ${process.pid} ${how}`;
        const holder = startWorker(worker, url, lock, `${ttl}`, `${maxHold}`);
        t.after(() => holder.kill('SIGKILL'));
        await nextMessage(holder);
        if (how === 'is stopped') holder.kill('SIGSTOP');
        const { store, close } = await connectStore(url);
        t.after(close);
        const lease = await acquire(store, lock, { wait: 20_000 });
        const taken = Date.now();
        holder.kill('SIGCONT');
        const lastHeld = await nextMessage<number>(holder);
        assert.ok(lastHeld <= taken, `both held the lock for ${lastHeld - taken} ms`);
        await lease.release();
      });
    }
  }
});
