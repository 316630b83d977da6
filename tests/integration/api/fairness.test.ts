/** The queue in Redis: processes are served in order, and a turn costs the same however many wait. */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { acquire, type LockStore } from 'dlock-js';
import { RedisStore } from 'dlock-js/redis';
import { createClient } from 'redis';
import { eventually, thief } from '../../../src/testing/fixture.js';
import { callsIn, scriptCallsIn } from '../../support/commandstats.js';
import { documentedRights } from '../../support/rights.js';
import { type OwnServer, startRedis } from '../../support/servers.js';
import { testInTurn } from '../stores/shared/fairness-cases.js';
import {
  assertEven,
  assertInOrder,
  lineUp,
  runAll,
  startTaker,
  withTokens,
} from '../stores/shared/turn-taker.js';

describe('redis: the queue', { concurrency: 2 }, () => {
  let server: OwnServer & { url: string };
  let admin: Awaited<ReturnType<typeof connect>>;
  let store: LockStore;

  const connect = (options: object = {}) => createClient({ url: server.url, ...options }).connect();

  before(async () => {
    server = await startRedis();
    admin = await connect();
    store = new RedisStore(admin);
  });
  after(async () => {
    admin.destroy();
    await server.stop();
  });

  const queueOf = (name: string) => `\0\0\0\0dlock:${name}`;
  const waiting = (name: string) => admin.zCard(queueOf(name));
  /** Holds the lock while processes begin to wait for it, in this order. */
  async function lineUpFor(name: string, clients: string[]) {
    assert.equal((await store.acquire(name, thief, 600_000)).granted, true);
    const starts = clients.map((client) => () => startTaker(client, server.url, name));
    return lineUp(starts, () => waiting(name));
  }

  test('processes with any client are served in the order in which they began to wait', async () => {
    const takers = await lineUpFor('clients', [
      'node-redis 6',
      'ioredis 6',
      'node-redis 4',
      'ioredis 5',
      'iovalkey',
      'glide',
    ]);
    await assertInOrder(takers, () => store.release('clients', thief));
  });

  testInTurn(() => ({ store, url: server.url, waiting }));

  test('a process that waits for longer than its place is kept is still served in turn', async () => {
    const [first, second] = await lineUpFor('long', ['node-redis 6', 'ioredis 6']);
    const places = await admin.zRange(queueOf('long'), 0, -1);
    const keptAt = async () =>
      Number((await admin.hGet(`\0${queueOf('long')}`, places[0] ?? ''))?.split(' ')[0]);
    const kept = await keptAt();
    await eventually('the place is renewed', async () => (await keptAt()) > kept + 2_000);
    assert.deepEqual(await admin.zRange(queueOf('long'), 0, -1), places);
    await assertInOrder([first, second], () => store.release('long', thief));
  });

  test('the queue contains no tokens, and is deleted when nobody waits', async () => {
    const client = await connect();
    const { store: noting, tokens } = withTokens(new RedisStore(client));
    await store.acquire('left', thief, 60_000);
    const controller = new AbortController();
    const wait = acquire(noting, 'left', { signal: controller.signal });
    await eventually('the process waits', async () => (await waiting('left')) === 1);
    const queue = queueOf('left');
    const places = `\0${queue}`;
    for (const key of [queue, places]) assert.ok((await admin.pTTL(key)) > 0, 'the queue expires');
    const content = JSON.stringify([await admin.zRange(queue, 0, -1), await admin.hGetAll(places)]);
    for (const token of tokens) assert.ok(!content.includes(token));
    controller.abort();
    await assert.rejects(wait);
    await eventually('the place is given up', async () => (await waiting('left')) === 0);
    await store.release('left', thief);
    assert.deepEqual(await admin.keys('*dlock:left'), ['\0dlock:left'], 'the fence alone');
    client.destroy();
  });

  test('a user without permissions for the queue can take, wait for and release locks, but not in order', async () => {
    for (const right of await documentedRights()) await admin.sendCommand(['ACL', ...right]);
    const queueCommands = ['zadd', 'zrange', 'zrank', 'zscore', 'zrem', 'hget', 'hset', 'hdel'];
    for (const lacking of [queueCommands, ...queueCommands.map((command) => [command])]) {
      await admin.sendCommand([
        'ACL',
        'SETUSER',
        'dlock',
        ...queueCommands.map((each) => `+${each}`),
      ]);
      await admin.sendCommand(['ACL', 'SETUSER', 'dlock', ...lacking.map((each) => `-${each}`)]);
      const client = await connect({ username: 'dlock', password: 'secret' });
      const [one, two] = [new RedisStore(client), new RedisStore(client)];
      const lease = await acquire(one, 'unordered');
      const wait = acquire(two, 'unordered');
      await eventually('the client subscribes', async () => {
        return (await admin.pubSubChannels('dlock:unordered')).length === 1;
      });
      assert.equal(await lease.release(), true, `${lacking}`);
      assert.equal(await (await wait).release(), true, `${lacking}`);
      client.destroy();
    }
  });
});

test('redis: eight processes take turns, with three requests for each turn', async (t) => {
  const count = 8;
  await using server = await startRedis();
  const admin = await createClient({ url: server.url }).connect();
  // Stopping the server after a failed test must not add another failure.
  t.after(() => admin.destroy());
  admin.on('error', () => {});
  const stats = () => admin.info('commandstats');
  const name = `turns of ${count}`;
  const starting = Array.from({ length: count }, (_, index) =>
    startTaker(index % 2 ? 'ioredis 6' : 'node-redis 6', server.url, name),
  );
  const takers = await Promise.all(starting);
  const before = await stats();
  const start = performance.now();
  const outcomes = await runAll(takers);
  // A waiting process also asks by its timer, at most once a second.
  const timed = (count * (performance.now() - start)) / 1_000;
  const after = await stats();
  const requests = scriptCallsIn(after) - scriptCallsIn(before);
  const messages = callsIn(after, 'publish') - callsIn(before, 'publish');
  const total = outcomes.flatMap(({ fences }) => fences).length;
  const details = `of ${total}; ${requests} requests, ${messages} messages`;
  // The first and last rounds are not counted, since they cost more.
  assert.ok(requests <= 3.2 * total + 4 * count + timed, details);
  assert.ok(messages <= 3 * total + count + timed, details);
  assertEven(outcomes, details);
});
