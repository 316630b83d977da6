/** The scripts in Lua 5.4, which tells integers from floats. */
import assert from 'node:assert/strict';
import { EventEmitter } from 'node:events';
import { after, test } from 'node:test';
import { type RedisClient, RedisStore } from 'dlock-js/redis';
import { createClient } from 'redis';
import { startLua54 } from '../../../support/lua54.js';
import { sharedRedis } from '../../../support/servers.js';
import { testQueue } from '../shared/queue-model.js';

const client = await createClient({ url: await sharedRedis(), RESP: 2 }).connect();
const lua = await startLua54((words) => client.sendCommand(words));
after(async () => {
  await lua.stop();
  client.destroy();
});

const evaluate: RedisClient['eval'] = (script, { keys, arguments: args }) =>
  lua.evaluate(script, keys, args);
const evalSha = () => Promise.reject(new Error('NOSCRIPT No matching script'));
const duplicate = () => client.duplicate();
const inLua54 = {
  eval: evaluate,
  evalSha,
  duplicate,
  EVAL: evaluate,
  connect: evalSha,
  isReady: true,
};
const create = () => new RedisStore(Object.assign(new EventEmitter(), inLua54));
const store = create();

testQueue({ name: 'Lua 5.4', create, watches: true, follows: 'all' });

test('Lua 5.4: fences grow while they are ahead of the clock by a fraction of a millisecond', async () => {
  const last = (Date.now() + 60_000) * 1_000 + 123;
  await client.set('\0dlock:ahead', `${last}`);
  assert.deepEqual(await store.acquire('ahead', 'a', 60_000), { granted: true, fence: last + 1 });
  await store.release('ahead', 'a');
  const shared = await store.acquireShared('ahead', 'b', 60_000, 2);
  assert.deepEqual(shared, { granted: true, fence: last + 2 });
});

test('Lua 5.4: a polling process far back in the queue keeps its place for whole milliseconds', async () => {
  await store.acquire('long queue', 'holder', 60_000);
  const places = [];
  for (let index = 0; index < 10; index++) {
    const attempt = await store.acquire('long queue', `waiter ${index}`, 60_000, 60_001);
    places.push(!attempt.granted && attempt.placeFor);
  }
  assert.deepEqual(places.slice(-2), [60_001, 67_501]);
});

test('Lua 5.4: several leases are extended and released in one script', async () => {
  const names = ['first', 'second', 'third'];
  const owner = { label: 'web-3', since: 0 };
  for (const name of names) await store.acquire(name, 'a', 60_000);
  const extended = await Promise.all(names.map((name) => store.extend(name, 'a', 1e8, 1, owner)));
  const released = await Promise.all(names.map((name) => store.release(name, 'a')));
  assert.deepEqual([...extended, ...released], Array(6).fill(true));
});

test('Lua 5.4: several callers of a shared lock are granted it in one script', async () => {
  const last = (Date.now() + 60_000) * 1_000;
  await client.set('\0dlock:together', `${last}`);
  const answers = [...'abcd'].map((token) => store.acquireShared('together', token, 1e8, 3));
  const fences = (await Promise.all(answers)).map((answer) => answer.granted && answer.fence);
  assert.deepEqual(fences, [last + 1, last + 2, last + 3, false]);
});
