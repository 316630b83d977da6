/** The order of readers and writers. Each step must follow within the second for which a lock is reserved. */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { createClient } from 'redis';
import { acquire, tryAcquire } from '../../../src/api/acquire.js';
import { MemoryStore } from '../../../src/stores/memory/index.js';
import { RedisStore } from '../../../src/stores/redis/index.js';
import { altered, eventually } from '../../../src/testing/fixture.js';
import { sharedRedis } from '../../support/servers.js';

async function connect() {
  return createClient({ url: await sharedRedis() })
    .on('error', () => {})
    .connect();
}

describe('readers and writers in one queue', () => {
  const [holder, first, reader, second] = ['1', '2', '3', '4'].map((digit) => digit.repeat(32)) as [
    string,
    string,
    string,
    string,
  ];

  let client: Awaited<ReturnType<typeof connect>>;
  before(async () => {
    client = await connect();
  });
  after(() => client.destroy());

  for (const [what, open] of [
    ['memory', () => new MemoryStore()],
    ['redis', () => new RedisStore(client)],
  ] as const) {
    test(`${what}: a reader that comes while a writer waits queues behind it, and readers get the lock together`, async () => {
      const store = open();
      const lock = `one queue ${process.pid}`;
      // Each has a queue of its own, as in another process.
      const line = () => altered(store, {});
      const reading = await acquire(line(), lock, { limit: Infinity });
      const writing = acquire(line(), lock);
      const trying = line();
      await eventually('the writer has its place', async () => {
        const lease = await tryAcquire(trying, lock, { limit: Infinity });
        await lease?.release();
        return lease === null;
      });
      let readers = 0;
      const behind = [line(), line(), line()].map(async (each) => {
        const lease = await acquire(each, lock, { limit: Infinity });
        readers += 1;
        return lease;
      });
      assert.equal(await reading.release(), true);
      const writer = await writing;
      assert.equal(readers, 0, 'the writer had the lock before the readers');
      assert.equal(await writer.release(), true);
      // None of them has released the lock before the last one got it.
      for (const lease of await Promise.all(behind)) assert.equal(await lease.release(), true);
    });

    test(`${what}: a process that finds its place taken by a larger limit is the first in the queue again`, async () => {
      const store = open();
      const lock = `in vain ${process.pid}`;
      await using _watch = await store.watch(lock, () => {});
      const ask = (token: string, limit: number, patience?: number) =>
        store.acquireShared(lock, token, 60_000, limit, patience);
      await ask(holder, 2);
      await ask(reader, 2);
      assert.equal((await ask(first, 2, 5_000)).granted, false, 'the process has a place');
      await store.release(lock, reader);
      assert.equal(
        (await ask(reader, Infinity)).granted,
        true,
        'the reader got the lock before the first process asked',
      );
      assert.equal((await store.acquire(lock, second, 60_000, 5_000)).granted, false);
      assert.equal(
        (await ask(first, 2, 5_000)).granted,
        false,
        'the reservation could not be used',
      );
      for (const token of [holder, reader]) assert.equal(await store.release(lock, token), true);
      assert.equal((await store.acquire(lock, second, 60_000, 5_000)).granted, false);
      assert.equal((await ask(first, 2, 5_000)).granted, true);
      assert.equal(await store.release(lock, first), true);
      assert.equal((await store.acquire(lock, second, 60_000, 5_000)).granted, true);
      assert.equal(await store.release(lock, second), true);
    });
  }
});
