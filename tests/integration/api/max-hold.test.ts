/** `maxHold` on real servers: another process gets the lock in time, even if the holder hangs. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { after, describe, test } from 'node:test';
import { pathToFileURL } from 'node:url';
import { acquire } from 'dlock-js';
import { schema } from 'dlock-js/postgres';
import { openAnyStore } from '../../support/any-store.js';
import { openDatabase } from '../../support/mysql.js';
import { temporaryDirectory } from '../../support/servers/directories.js';
import { startMongodb, withoutMongodb } from '../../support/servers/mongodb.js';
import { openSchema } from '../../support/servers/postgres.js';
import { sharedEtcd, sharedMemcached, sharedRedis } from '../../support/servers.js';
import { startWorker } from '../../support/workers.js';

const worker = new URL('./workers/hanging.ts', import.meta.url);
const ttl = 30_000;
const maxHold = 4_000;

/** Additional time for a busy machine, in milliseconds. */
const slack = 300;

interface Engine {
  readonly open: () => Promise<string>;
  /** How much longer the store may keep the lock of a stopped process, since it counts whole seconds. */
  readonly rounding?: number;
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
  Memcached: { open: async () => `memcache://${await sharedMemcached()}`, rounding: 2_000 },
  files: { open: async () => pathToFileURL(temporaryDirectory()).href },
  PostgreSQL: { open: () => placed(inSchema) },
  MySQL: { open: () => placed(openDatabase) },
  etcd: { open: async () => (await sharedEtcd()).replace('http:', 'etcd:'), rounding: 1_000 },
  MongoDB: { open: () => placed(startMongodb), skip: withoutMongodb },
};

describe('another process gets the lock within a second of maxHold', { concurrency: 4 }, () => {
  for (const [name, { open, rounding = 0, skip = false }] of Object.entries(engines)) {
    for (const how of ['ignores its signal', 'is stopped'] as const) {
      test(`${name}: if the holder ${how}`, { skip }, async (t) => {
        const url = await open();
        const lock = `hung ${process.pid} ${how}`;
        const holder = startWorker(worker, url, lock, `${ttl}`, `${maxHold}`);
        t.after(() => holder.kill('SIGKILL'));
        const [granted] = (await once(holder, 'message')) as [number];
        const lost = once(holder, 'message') as Promise<[number]>;
        if (how === 'is stopped') holder.kill('SIGSTOP');
        const { store, close } = await openAnyStore(url);
        t.after(close);
        const lease = await acquire(store, lock, { wait: 20_000 });
        const taken = Date.now();
        t.diagnostic(`${taken - granted} ms after the grant`);
        if (how === 'ignores its signal') {
          const [at] = await lost;
          // On a busy machine, the listener runs late. The simulation checks that the loss itself is in time.
          assert.ok(at <= taken + slack, `it was told ${at - taken} ms too late`);
        }
        const late = taken - granted - maxHold;
        const limit = 1_000 + slack + (how === 'is stopped' ? rounding : 0);
        assert.ok(late <= limit, `${late} ms after maxHold`);
        await lease.release();
      });
    }
  }
});
