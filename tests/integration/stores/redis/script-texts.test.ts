/** How often a burst of attempts carries the text of its script, which has several kilobytes. */
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { after, beforeEach, test } from 'node:test';
import type { LockStore } from 'dlock-js';
import { RedisStore } from 'dlock-js/redis';
import { createClient, createClientPool } from 'redis';
import { redisClients } from '../../../support/clients.js';
import { callsIn } from '../../../support/commandstats.js';
import { startRedis } from '../../../support/servers.js';

const server = await startRedis();
const admin = await createClient({ url: server.url }).connect();
beforeEach(() => admin.scriptFlush());
after(async () => {
  admin.destroy();
  await server.stop();
});

async function burst(store: LockStore): Promise<{ texts: number; digests: number }> {
  await admin.configResetStat();
  const attempt = () => store.acquireShared?.(randomUUID(), 'token', 60_000, 5);
  const answers = await Promise.all(Array.from({ length: 50 }, attempt));
  assert.ok(answers.every((answer) => answer?.granted));
  const stats = await admin.info('commandstats');
  return { texts: callsIn(stats, 'eval'), digests: callsIn(stats, 'evalsha') };
}

for (const [name, connect] of Object.entries(redisClients)) {
  test(`${name}: a burst sends the text once, also after Redis has lost its scripts`, async () => {
    await using client = await connect(server.url);
    const store = client.createStore();
    assert.deepEqual(await burst(store), { texts: 1, digests: 49 });
    assert.deepEqual(await burst(store), { texts: 0, digests: 50 });
    await admin.scriptFlush();
    assert.equal((await burst(store)).texts, 1);
  });
}

test('if the request with the text is refused, the next one sends the text for the others', async (t) => {
  await admin.aclSetUser('modest', ['on', '>secret', '+@all', '~*-*']);
  const client = await admin.duplicate({ username: 'modest', password: 'secret' }).connect();
  t.after(() => client.destroy());
  const store = new RedisStore(client);
  await admin.configResetStat();
  const [refused, ...others] = ['forbidden', 'a-1', 'a-2', 'a-3'].map((name) =>
    store.acquire(name, 'token', 60_000),
  );
  await assert.rejects(async () => refused, /NOPERM/);
  assert.ok((await Promise.all(others)).every(({ granted }) => granted));
  assert.equal(callsIn(await admin.info('commandstats'), 'eval'), 1);
});

test('a pool sends no digest that could overtake its text', async (t) => {
  const pool = createClientPool({ url: server.url }, { minimum: 2, maximum: 2 });
  await pool.connect();
  t.after(() => pool.destroy());
  const store = new RedisStore(pool);
  assert.deepEqual(await burst(store), { texts: 50, digests: 0 });
  assert.deepEqual(await burst(store), { texts: 0, digests: 50 });
});
