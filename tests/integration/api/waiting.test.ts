/** Waiting on real servers: lost wake-ups, many waiting callers, and leaks. */
import assert from 'node:assert/strict';
import { getEventListeners } from 'node:events';
import { after, before, describe, test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import v8 from 'node:v8';
import { acquire, type LockStore, locked } from 'dlock-js';
import { MemoryStore } from 'dlock-js/memory';
import { RedisStore } from 'dlock-js/redis';
import { createClient } from 'redis';
import { eventually, thief } from '../../../src/testing/fixture.js';
import { LocalQueue } from '../../../src/waiting/local-queue.js';
import { type OwnServer, startRedis } from '../../support/servers.js';

/** Many waits at a time, which end in every possible way. */
async function waitInAllWays(store: LockStore, other: LockStore, rounds: number): Promise<void> {
  const controllers = Array.from({ length: 50 }, () => new AbortController());
  const one = async (round: number) => {
    const name = `mixed ${round % 17}`;
    const { signal } = controllers[round % 50] as AbortController;
    if (round % 4 === 0) await locked(round % 8 ? store : other, name, () => {}, { wait: 20_000 });
    else if (round % 4 === 1) await acquire(store, name, { wait: round % 30 }).then(give, ignore);
    else if (round % 4 === 2) await acquire(store, name, { signal, wait: 500 }).then(give, ignore);
    else await acquire(store, name).then(give);
    if (round % 200 === 0) controllers[round % 50]?.abort();
  };
  for (let start = 0; start < rounds; start += 500) {
    await Promise.all(Array.from({ length: 500 }, (_, index) => one(start + index)));
  }
  for (const { signal } of controllers) assert.equal(getEventListeners(signal, 'abort').length, 0);
}

const give = (lease: { release(): Promise<boolean> }) => lease.release();
const ignore = () => {};

/** The number of objects of a class after a garbage collection. */
const countOf = (type: unknown) =>
  (v8 as unknown as { queryObjects(type: unknown): number }).queryObjects(type);

const timers = () => process.getActiveResourcesInfo().filter((name) => name === 'Timeout').length;

test('memory: 2 000 waits leave no queue, timer or listener', async () => {
  const store = new MemoryStore();
  const timersBefore = timers();
  await waitInAllWays(store, store, 2_000);
  await eventually('no queue is left', () => countOf(LocalQueue) === 0);
  assert.ok(timers() <= timersBefore + 1, 'only the timer of this check is left');
});

describe('redis', () => {
  let server: OwnServer & { url: string };
  let store: RedisStore;
  let other: RedisStore;
  let admin: Awaited<ReturnType<typeof connect>>;
  const clients: { destroy(): void }[] = [];

  async function connect() {
    const client = await createClient({ url: server.url }).connect();
    clients.push(client);
    return client;
  }

  before(async () => {
    server = await startRedis();
    admin = await connect();
    store = new RedisStore(await connect());
    other = new RedisStore(await connect());
  });
  after(async () => {
    for (const client of clients) client.destroy();
    await server.stop();
  });

  /** The channels of locks, without those of the processes, whose names have a NUL. */
  const channels = async () =>
    (await admin.pubSubChannels()).filter((channel) => !channel.includes('\0'));
  const connections = async () => (await admin.clientList()).length;

  test('all waiting callers share one connection, which is closed after the last one', async () => {
    await eventually('nobody waits any more', async () => (await connections()) === clients.length);
    const before = clients.length;
    const names = ['one', 'two', 'three'];
    for (const name of names) await other.acquire(name, thief, 60_000);
    const waiting = names.flatMap((name) => [acquire(store, name), acquire(store, name)]);
    await eventually('all callers have subscribed', async () => (await channels()).length === 3);
    assert.equal(await connections(), before + 1);
    for (const name of names) await other.release(name, thief);
    for (const lease of await Promise.all(waiting.map((wait) => wait.then(give)))) assert.ok(lease);
    await eventually('the connection is closed', async () => (await connections()) === before);
    assert.deepEqual(await admin.pubSubChannels(), []);
  });

  test('2 000 waits leave no queue, timer, listener, channel, connection or key', async () => {
    await eventually('nobody waits any more', async () => (await connections()) === clients.length);
    const before = clients.length;
    await waitInAllWays(store, other, 2_000);
    await eventually('no channel is left', async () => (await channels()).length === 0);
    await eventually('no connection is left', async () => (await connections()) === before);
    await eventually('no key is left', async () => (await admin.keys('dlock:*')).length === 0);
    await eventually('no queue is left', () => countOf(LocalQueue) === 0);
  });

  test('a caller that begins to wait when the last one has just left subscribes again', async () => {
    await other.acquire('busy', thief, 60_000);
    const busy = acquire(store, 'busy');
    await eventually('the client subscribes', async () => (await channels()).length === 1);
    for (let round = 0; round < 5; round++) {
      await other.acquire('left', thief, 60_000);
      const leaving = new AbortController();
      const first = acquire(store, 'left', { signal: leaving.signal }).catch(ignore);
      await eventually(
        'both locks have a subscription',
        async () => (await channels()).length === 2,
      );
      leaving.abort();
      await first;
      const second = acquire(store, 'left');
      await eventually(
        'the lock has a subscription again',
        async () => (await channels()).length === 2,
      );
      await other.release('left', thief);
      await give(await second);
    }
    await other.release('busy', thief);
    await give(await busy);
  });

  test('if no subscriber can connect, the wait still ends in time', async () => {
    await eventually('nobody waits any more', async () => (await connections()) === clients.length);
    const before = clients.length;
    const patient = new RedisStore(await connect(), { timeout: 3_000 });
    await other.acquire('refused', thief, 60_000);
    await admin.configSet('requirepass', 'secret');
    await assert.rejects(acquire(patient, 'refused', { wait: 3_500 }), {
      code: 'ERR_DLOCK_TIMEOUT',
    });
    await admin.configSet('requirepass', '');
    // A subscriber that still tried to connect would succeed in this time.
    await delay(1_000);
    await eventually('no subscriber is left', async () => (await connections()) === before + 1);
    await other.release('refused', thief);
  });
});
