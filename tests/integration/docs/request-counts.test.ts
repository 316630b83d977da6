/**
 * The numbers of requests in docs/scale.md and in "Requests" of INTERNALS.md, as the public functions send them to real
 * servers. Rates are measured by `npm run stress scale` and `npm run stress crowds`.
 */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import {
  type AcquireOptions,
  acquire,
  type LockStore,
  once,
  settled,
  subscribe,
  tryAcquire,
} from 'dlock-js';
import { MemcacheStore } from 'dlock-js/memcache';
import { MysqlStore } from 'dlock-js/mysql';
import { PostgresStore } from 'dlock-js/postgres';
import { MemcacheClient } from 'memcache-client';
import { createPool } from 'mysql2/promise';
import { Pool } from 'pg';
import { eventually } from '../../../src/testing/fixture.js';
import { readPages } from '../../support/documents.js';
import { open, type RunningStore, type StoreKind, stores } from '../../support/every-store.js';
import {
  type Connect,
  type Counted,
  clock,
  openCounted,
  options,
  whileTimePasses,
} from './counted-stores.js';

const pages = await readPages();
const costsOf = (row: string) => numbersIn('docs/scale.md', 'take a free lock', row);
const attemptsOf = (row: string) => Number(numbersIn('INTERNALS.md', 'attempts in flight', row)[0]);

/** The servers of the suite that is running. */
let running: RunningStore;

describeStore(stores.redis, () => {
  testCosts(costsOf('Redis'));
  testCallers('woken');
  testAttempts(attemptsOf('Redis'));
});

describeStore(stores.postgres, () => {
  testCosts(costsOf('PostgreSQL'));
  testCallers('woken');
  testSqlClients((url, max) => {
    const pool = new Pool({ connectionString: url, max }).on('error', () => {});
    return {
      overPool: new PostgresStore(pool, options),
      overFunction: new PostgresStore((text, values) => pool.query(text, values), options),
      end: () => pool.end(),
    };
  });
  testSharedLock({ take: 1, renew: 1, release: 1 });

  test('leaving the queue takes two requests', async () => {
    await using holder = await openCounted(running);
    await using waiter = await openCounted(running);
    await using _lease = await acquire(holder.store, 'left');
    const { giveUp } = await startWaiting(waiter, 'left', 'woken');
    await giveUp();
    await waiter.assertSent(2, 'leave');
  });

  test('a release takes two requests if another process waits to share the lock', async () => {
    await using holder = await openCounted(running);
    await using waiter = await openCounted(running);
    const lease = await acquire(holder.store, 'wanted');
    const { granted } = await startWaiting(waiter, 'wanted', 'woken', { limit: 2 });
    await holder.takeRequests();
    await lease.release();
    await holder.assertSent(2, 'release');
    await (await whileTimePasses(granted)).release();
  });
});

describeStore(stores.mysql, () => {
  testCosts(costsOf('MySQL'), { moreAtFirstRenewal: 1 });
  testCallers('polling');
  testSqlClients((uri, connectionLimit) => {
    const pool = createPool({ uri, connectionLimit });
    return {
      overPool: new MysqlStore(pool, options),
      overFunction: new MysqlStore((text, values) => pool.query(text, values), options),
      end: () => pool.end(),
    };
  });

  test('passing a lock on takes 6 to 10 requests', async () => {
    const { join, release, take } = await countHandOver('polling');
    const total = join + release + take;
    assert.ok(total >= 6 && total <= 10, `${total} requests`);
  });

  test('once checks the row before each request for a period, and writes its name', async () => {
    await using counted = await openCounted(running);
    await once(counted.store, 'report', 'first edition', () => {});
    const kinds = (await counted.takeRequests()).flat().map((request) => {
      if (request.includes('NOWAIT')) return 'check';
      return /\bname`? = /.test(request) ? 'name' : 'write';
    });
    const steps = {
      takeLock: ['write'],
      takePeriod: ['check', 'write', 'name'],
      releasePeriod: ['check', 'write'],
      extendLock: ['write'],
      markAsDone: ['check', 'write'],
      releaseLock: ['write'],
    };
    assert.deepEqual(kinds, Object.values(steps).flat());
  });
});

describeStore(stores.mongodb, () => {
  testCosts(costsOf('MongoDB'));
  testCallers('woken');
  // Just under half of the default `maxPoolSize`.
  testAttempts(49);
  testSharedLock({ take: 2, renew: 3, release: 3 });
  testPendingAttempts();

  test('after a wait, a lock takes two requests, and its release three', async () => {
    const { release, take, nextRelease } = await countHandOver('woken');
    assert.deepEqual([release, take, nextRelease], [3, 2, 3]);
  });
});

describeStore(stores.dynamodb, () => {
  testCosts(costsOf('DynamoDB'));
  testCallers('polling');
  testAttempts(attemptsOf('DynamoDB'));
  testPendingAttempts();
});

describeStore(stores.etcd, () => {
  testCosts(costsOf('etcd'), { moreAtFirstRenewal: 1 });
  testCallers('woken');
  testAttempts(attemptsOf('etcd'));

  test('a release takes five requests while others wait, and after a wait', async () => {
    const { release, nextRelease } = await countHandOver('woken');
    assert.deepEqual([release, nextRelease], [5, 5]);
  });
});

describeStore(stores.memcache, () => {
  testCosts(costsOf('Memcached'));
  testCallers('polling');
  testAttempts(attemptsOf('Memcached'));

  test('a release takes three requests while others wait, and a turn with a wait eight', async () => {
    const { join, release, take, nextRelease } = await countHandOver('polling');
    assert.deepEqual([release, join + take + nextRelease], [3, 8]);
  });

  describe('on a client that the application uses, too', () => {
    const connect: Connect = async (url) => {
      const client = new MemcacheClient({ server: new URL(url).host, cmdTimeout: options.timeout });
      await client.version();
      return closedBy(new MemcacheStore(client, options), async () => client.shutdown());
    };
    testCosts(costsOf('Memcached, on'), { connect });
  });
});

describeStore(stores.quorum, () => {
  testCosts(costsOf('Redis, PostgreSQL'));
  testLimit(Math.min(attemptsOf('Redis'), attemptsOf('from `openStore`')));
});

describeStore(stores.file, () => testLimit(attemptsOf('files')));

function describeStore({ kind, skip = false, start }: StoreKind, declare: () => void): void {
  describe(`requests to ${kind}`, { skip }, () => {
    before(async () => {
      running = await start();
    });
    after(() => running[Symbol.asyncDispose]());
    declare();
  });
}

function testCosts(
  [take = 0, refusal = 0, renewal = 0, release = 0]: number[],
  { moreAtFirstRenewal = 0, connect }: { moreAtFirstRenewal?: number; connect?: Connect } = {},
): void {
  test('taking, trying, renewing and releasing a lock cost what the table says', async () => {
    await using holder = await openCounted(running, connect);
    await using other = await openCounted(running, connect);
    for (const takeLock of [tryAcquire, acquire]) {
      const lease = await takeLock(holder.store, 'costs');
      await holder.assertSent(take, takeLock.name);
      assert.equal(await tryAcquire(other.store, 'costs'), null);
      await other.assertSent(refusal, 'try');
      for (const more of [moreAtFirstRenewal, 0]) {
        await untilRenewed();
        await holder.assertSent(renewal + more, 'renew');
      }
      assert.equal(await lease?.release(), true);
      await holder.assertSent(release, 'release');
    }
  });

  test('of 50 tries at the same time, all but the first share their requests', async () => {
    await assertCostOfTries(2 * refusal, connect);
  });
}

async function assertCostOfTries(expected: number, connect?: Connect): Promise<void> {
  await using holder = await openCounted(running);
  await using other = await openCounted(running, connect);
  await using _lease = await acquire(holder.store, 'tried');
  await holder.takeRequests();
  await Promise.all(times(50, () => tryAcquire(other.store, 'tried')));
  await other.assertSent(expected, '50 tries');
}

function testCallers(manner: Manner): void {
  test('49 callers that wait behind another one of their process send nothing', async () => {
    await using holder = await openCounted(running);
    await using waiter = await openCounted(running);
    await using _lease = await acquire(holder.store, 'crowd');
    const take = await sentBy(holder);
    const { signal, giveUp } = await startWaiting(waiter, 'crowd', manner);
    const others = Promise.allSettled(times(49, () => acquire(waiter.store, 'crowd', { signal })));
    // Their requests would leave before those for this lock.
    await using _later = await acquire(waiter.store, 'later');
    await waiter.assertSent(take, 'one other lock');
    await giveUp();
    await others;
  });
}

function testSharedLock({
  take,
  renew,
  release,
}: Record<'take' | 'renew' | 'release', number>): void {
  test(`a shared lock costs ${take} to take, ${renew} to renew, and ${release} to release`, async () => {
    await using other = await openCounted(running);
    await using holder = await openCounted(running);
    await using _lease = await acquire(other.store, 'shared', { limit: 2, renew: false });
    const lease = await acquire(holder.store, 'shared', { limit: 2 });
    await holder.assertSent(take, 'take');
    await untilRenewed();
    await holder.assertSent(renew, 'renew');
    await lease.release();
    await holder.assertSent(release, 'release');
  });
}

function testPendingAttempts(): void {
  test('pending attempts on a lock share one read and one write', async () => {
    await using counted = await openCounted(running);
    const leases = await Promise.all(
      times(20, () => tryAcquire(counted.store, 'pending', { limit: Infinity })),
    );
    // The first try finds out whether there is room. The second leaves at once, and the other 18 are then pending.
    await counted.assertSent(3 * 2, '20 tries');
    for (const lease of leases) assert.equal(await lease?.release(), true);
  });
}

function testAttempts(limit: number, connect?: Connect): void {
  test(`${limit} attempts reach the server before it answers one`, async () => {
    await using counted = await openCounted(running, connect);
    const { store, proxies } = counted;
    const { requests, holdReplies } = proxies[0] ?? assert.fail();
    const attempt = (index: number) => tryAcquire(store, `${index} of ${limit}`, { renew: false });
    let attempts: Promise<unknown>;
    {
      using _held = holdReplies();
      attempts = Promise.all(times(limit + 5, attempt));
      await whileTimePasses(eventually('the attempts arrive', () => requests.length >= limit));
      assert.deepEqual([requests.length, store.maxAttemptsInFlight], [limit, limit]);
    }
    await attempts;
  });
}

/** For attempts that wait for a connection or need none. api/load.test.ts shows that `tryAcquire` keeps to the limit. */
function testLimit(limit: number): void {
  test(`a store from openStore allows ${limit} attempts in flight`, async () => {
    await using store = await open(running.url, options);
    assert.equal(store.maxAttemptsInFlight, limit);
  });
}

function testSqlClients(
  create: (
    url: string,
    connections: number,
  ) => { overPool: LockStore; overFunction: LockStore; end(): Promise<void> },
): void {
  const connect =
    (way: 'overPool' | 'overFunction'): Connect =>
    async (url) => {
      const pool = create(url, 12);
      return closedBy(pool[way], pool.end);
    };
  testLimit(attemptsOf('from `openStore`'));
  describe('with a pool of 12', () => testAttempts(11, connect('overPool')));
  describe('with a query function', () => {
    testAttempts(attemptsOf('with a query function'), connect('overFunction'));
    test('each try sends a request', () => assertCostOfTries(50, connect('overFunction')));
  });
}

/** One process joins the queue, and another releases the lock. The first takes it, and releases it in turn. */
async function countHandOver(manner: Manner) {
  await using holder = await openCounted(running);
  await using waiter = await openCounted(running);
  const lease = await acquire(holder.store, 'passed');
  await holder.takeRequests();
  const { granted, join } = await startWaiting(waiter, 'passed', manner);
  await lease.release();
  const next = await whileTimePasses(granted);
  const [release, take] = [await sentBy(holder), await sentBy(waiter)];
  await next.release();
  return { join, release, take, nextRelease: await sentBy(waiter) };
}

type Manner = 'woken' | 'polling';

/** Resolves once a caller is in the store's queue. `join` is the number of requests that this took. */
async function startWaiting(waiter: Counted, name: string, manner: Manner, more?: AcquireOptions) {
  const controller = new AbortController();
  const { signal } = controller;
  const granted = acquire(waiter.store, name, { ...more, signal });
  // A process that is woken subscribes after its first refusal, and then asks again.
  await untilEvents('refused', manner === 'woken' ? 2 : 1);
  const giveUp = async () => {
    controller.abort();
    await assert.rejects(granted);
    await whileTimePasses(settled(waiter.store));
  };
  return { granted, signal, giveUp, join: await sentBy(waiter) };
}

/** Lets a third of the ttl pass, and waits for the automatic renewal. */
async function untilRenewed(): Promise<void> {
  clock.block(options.ttl / 3);
  await Promise.all([untilEvents('renewed', 1), clock.advance(0)]);
}

async function untilEvents(event: 'renewed' | 'refused', count: number): Promise<void> {
  let seen = 0;
  using _subscription = { [Symbol.dispose]: subscribe(event, () => seen++) };
  await eventually(`${count} times ${event}`, () => seen >= count);
}

async function sentBy({ takeRequests }: Counted): Promise<number> {
  return (await takeRequests()).flat().length;
}

/** The numbers of the first row whose title contains `row`, in the table that has this column. */
function numbersIn(page: string, column: string, row: string): number[] {
  const table = pages
    .get(page)
    ?.split('\n\n')
    .find((block) => block.includes(`| ${column} |`));
  const rows = table?.split('\n').map((line) => line.split('|').slice(1, -1));
  const cells = rows?.find(([title]) => title?.includes(row));
  assert.ok(cells, `${page} has no row "${row}" under "${column}"`);
  return cells.slice(1).map((cell) => Number.parseInt(cell.replace(',', ''), 10));
}

function closedBy(store: LockStore, close: () => Promise<void>): LockStore & AsyncDisposable {
  return Object.assign(store, { [Symbol.asyncDispose]: close });
}

function times<T>(length: number, call: (index: number) => T): T[] {
  return Array.from({ length }, (_, index) => call(index));
}
