/** A refusal names its holder if another library seems to hold the lock. The waiting process then polls. */
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { after, test } from 'node:test';
import { acquire } from 'dlock-js';
import { RedisStore } from 'dlock-js/redis';
import { createClient } from 'redis';
import { hasForeignHolder } from '../../../../src/waiting/pacing/foreign-polls.js';
import { sharedRedis } from '../../../support/servers.js';

const client = await createClient({ url: await sharedRedis() }).connect();
after(() => client.close());
const minute = 60_000;
const unmarked = 'a'.repeat(32);

/** The holder that a try, a waiting caller and a reader are all told. */
async function holderOf(store: RedisStore, name: string): Promise<string | undefined> {
  const answers = [
    await store.acquire(name, 'trying', minute),
    await store.acquire(name, 'waiting', minute, minute),
    await store.acquireShared(name, 'reading', minute, 2),
  ];
  const holders = answers.map((answer) => {
    assert.ok(!answer.granted && Number(answer.retryAfter) > minute, 'it tells the remaining life');
    assert.equal(hasForeignHolder(answer), 'holder' in answer);
    return answer.holder;
  });
  assert.equal(new Set(holders).size, 1);
  return holders[0];
}

async function holderBehind(value: string, prefix: string): Promise<string | undefined> {
  const name = randomUUID();
  await client.pSetEx(prefix + name, 10 * minute, value);
  return holderOf(new RedisStore(client, { prefix }), name);
}

test('each value of another library is a foreign holder of its own', async () => {
  const values = [
    unmarked,
    'b'.repeat(32),
    '6f1c2b1e-0000-4000-8000-00000000d10c',
    '1',
    '',
    'é'.repeat(9_999),
  ];
  const holders = await Promise.all(values.map((value) => holderBehind(value, 'app:')));
  assert.equal(new Set(holders.filter(Boolean)).size, values.length);
});

test('under the default prefix, a token without the mark is from an earlier version, but the 1 of PHP is foreign', async () => {
  assert.equal(await holderBehind(unmarked, 'dlock:'), undefined);
  assert.ok(await holderBehind('1', 'dlock:'));
});

test('a broken lock, a shared lock and a reservation are not foreign', async () => {
  for (const value of ['broken', '>shared', `>${'a'.repeat(40)}`]) {
    assert.equal(await holderBehind(value, 'app:'), undefined, value);
  }
});

test('a done period is not foreign', async () => {
  const [store, name] = [new RedisStore(client), randomUUID()];
  await store.acquire(name, 'done', minute);
  assert.equal(Object(await store.acquire(name, 'trying', minute)).holder, 'done');
  assert.equal(Object(await store.acquire(name, 'waiting', minute, minute)).holder, undefined);
});

test('a lease has a token that ends in d10c, and is not foreign, even during its minHold', async () => {
  const store = new RedisStore(client, { prefix: '', ttl: '10m' });
  const lease = await acquire(store, randomUUID(), { minHold: '10m' });
  assert.match(lease.token, /^[0-9a-f]{28}d10c$/);
  assert.equal(await holderOf(store, lease.name), undefined);
  await lease.release();
  assert.equal(await holderOf(store, lease.name), undefined);
});
