/** Shared locks with all kinds of limits: who may hold the lock together, and how many requests that takes. */
import assert from 'node:assert/strict';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { pathToFileURL } from 'node:url';
import { createClient } from 'redis';
import { acquire, tryAcquire } from '../../../src/api/acquire.js';
import { MemoryStore } from '../../../src/stores/memory/index.js';
import { RedisStore } from '../../../src/stores/redis/index.js';
import { altered, eventually } from '../../../src/testing/fixture.js';
import { scriptCallsIn } from '../../support/commandstats.js';
import { sharedRedis, startRedis } from '../../support/servers.js';
import {
  assertWithinLimits,
  type Outcome,
  sectionsOf,
  takeTurns,
} from '../stores/shared/turn-taker.js';

async function connect() {
  return createClient({ url: await sharedRedis() })
    .on('error', () => {})
    .connect();
}

const root = await mkdtemp(join(tmpdir(), 'dlock-together-'));
after(() => rm(root, { recursive: true }));

const countOf = (outcomes: readonly Outcome[]) => outcomes.map(({ fences }) => fences.length);
const clients = ['node-redis 6', 'ioredis 6'];
const duration = 3_000;

describe('shared locks between processes', () => {
  test('redis: processes with limits of 1, 2, 3, 5 and Infinity respect all limits, with three requests for each turn', async (t) => {
    await using server = await startRedis();
    const admin = await createClient({ url: server.url }).connect();
    admin.on('error', () => {});
    t.after(() => admin.destroy());
    const limits = [1, 2, 3, 5, Infinity, 1, 2, 3, 5, Infinity];
    const before = scriptCallsIn(await admin.info('commandstats'));
    const outcomes = await takeTurns(server.url, 'mixed', limits, { clients, duration });
    const requests = scriptCallsIn(await admin.info('commandstats')) - before;
    assertWithinLimits(outcomes, limits);
    const counts = countOf(outcomes);
    const total = counts.reduce((sum, count) => sum + count);
    // The first and last rounds are not counted, since they cost more.
    assert.ok(requests <= 3.3 * total + 4 * limits.length, `${counts}: ${requests} requests`);
    assert.deepEqual(
      (await admin.keys('*')).filter((key) => key !== '\0dlock:mixed'),
      [],
      'only the fence is left',
    );
  });

  test('redis: readers that overlap all the time do not keep a writer out', async () => {
    const limits = [1, ...Array<number>(6).fill(Infinity)];
    const name = `readers ${process.pid}`;
    const outcomes = await takeTurns(await sharedRedis(), name, limits, {
      clients,
      work: 50,
      duration,
    });
    assertWithinLimits(outcomes, limits);
    const [writer = 0, ...readers] = countOf(outcomes);
    assert.ok(writer >= 3, `${writer} beside ${readers}`);
    assert.ok(writer >= Math.max(...readers) / 3, `${writer} beside ${readers}`);
    const sections = sectionsOf(outcomes, limits);
    const together = sections.some(({ begin, end, fence }) =>
      sections.some((other) => other.fence > fence && other.begin < end && other.end > begin),
    );
    assert.ok(together, 'readers hold the lock together');
  });

  for (const [what, url] of [
    ['redis', sharedRedis],
    ['file', async () => pathToFileURL(join(root, 'locks')).href],
  ] as const) {
    test(`${what}: of six processes with a limit of three, at most three hold the lock, and all get their turns`, async () => {
      const name = `three ${process.pid}`;
      const limits = Array<number>(6).fill(3);
      assertWithinLimits(await takeTurns(await url(), name, limits, { duration }), limits);
    });
  }
});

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
