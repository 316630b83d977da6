/** `maxHold` on real servers: another process gets the lock in time, even if the holder hangs. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { acquire } from 'dlock-js';
import { connectStore } from '../../support/connect.js';
import { sharedMemcached, sharedRedis } from '../../support/servers.js';
import { nextMessage, startWorker } from '../../support/workers.js';

const worker = new URL('./workers/hanging.ts', import.meta.url);
const ttl = 600_000;
const maxHold = 5_000;

/** No store knows of `maxHold`. Memcached is here because it keeps a lock for longer than its ttl. */
const engines = {
  Redis: sharedRedis,
  Memcached: async () => `memcache://${await sharedMemcached()}`,
};

describe('another process gets the lock after maxHold, long before the ttl ends', {
  concurrency: 4,
}, () => {
  for (const [name, open] of Object.entries(engines)) {
    for (const how of ['ignores its signal', 'is stopped'] as const) {
      test(`${name}: if the holder ${how}`, async (t) => {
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
