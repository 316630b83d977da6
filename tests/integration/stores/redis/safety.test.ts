/** Conditions of the scripts that only rare states reach. */
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { after, test } from 'node:test';
import { createClient } from 'redis';
import { inspectRedis } from '../../../../src/stores/redis/inspect.js';
import { sharedRedis } from '../../../support/servers.js';
import { open, testBreaking, testFences, testSharing } from '../shared/safety-cases.js';

const url = await sharedRedis();
const store = await open(url);
const client = await createClient({ url }).connect();
after(() => Promise.all([store.close(), client.close()]));

testFences(store, (name, fence) => client.set(`\0dlock:${name}`, `${fence}`, { PX: 60_000 }));
testSharing(store);
testBreaking(store);

/** Returns the name of a shared lock whose key was evicted, while its holder `a` is still in the other key. */
async function evicted(): Promise<string> {
  const name = randomUUID();
  await store.acquireShared(name, 'a', 60_000, 2);
  await client.del(`dlock:${name}`);
  return name;
}

test('the former holders of an evicted shared lock have no effect on its new exclusive holder', async () => {
  const name = await evicted();
  await store.acquire(name, 'b', 60_000);
  assert.equal(await store.extend(name, 'a', 60_000, 2), false);
  for (const token of ['a', 'c']) {
    assert.equal((await store.acquireShared(name, token, 60_000, 2)).granted, false, token);
  }
  const holder = { token: 'a', isShared: true } as never;
  assert.equal(await inspectRedis(client, 'dlock:').replace(name, holder, 'broken'), false);
  assert.equal(await client.get(`dlock:${name}`), 'b');
});

test('a holder of an evicted shared lock that repeats its request takes the lock again', async () => {
  const name = await evicted();
  assert.equal((await store.acquireShared(name, 'a', 60_000, 2)).granted, true);
  assert.equal((await store.acquire(name, 'b', 60_000)).granted, false);
});

test('a break leaves a key alone that no longer expires', async () => {
  const name = randomUUID();
  await client.set(`dlock:${name}`, 'a');
  const holder = { token: 'a' } as never;
  assert.equal(await inspectRedis(client, 'dlock:').replace(name, holder, 'broken'), false);
  assert.equal(await client.getDel(`dlock:${name}`), 'a');
});
