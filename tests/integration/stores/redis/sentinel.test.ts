/** RedisStore and IoredisStore behind Sentinel: a master, two replicas, three sentinels. */

import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { tryAcquire } from 'dlock-js';
import { RedisStore } from 'dlock-js/redis';
import { BasicPooledClientSideCache, createSentinel, RESP_TYPES } from 'redis';
import { createSentinel as createSentinel5 } from 'redis5';
import { eventually, isFree } from '../../../../src/testing/fixture.js';
import { openIoredis, openNodeRedis } from '../../../support/sentinel-clients.js';
import { ask } from '../../../support/servers/ports.js';
import { startSentinelGroup } from '../../../support/servers/sentinel.js';
import { assertWakes, testClient } from '../shared/client-cases.js';

const group = await startSentinelGroup();
after(() => group.stop());

const clients = {
  'RedisStore, a sentinel of node-redis 6': openNodeRedis,
  'IoredisStore, sentinels of ioredis 6': openIoredis,
};

for (const [name, open] of Object.entries(clients)) testClient(name, () => open(group));

const creators = { 'node-redis 6': createSentinel, 'node-redis 5': createSentinel5 };

for (const [version, create] of Object.entries(creators)) {
  test(`a sentinel of ${version} is woken`, async (t) => {
    const options = { name: group.name, sentinelRootNodes: [...group.sentinels] };
    const client = (create as typeof createSentinel)(options);
    await client.on('error', () => {}).connect();
    t.after(() => client.destroy());
    const store = new RedisStore(client);
    await assertWakes(store, store, `woken by ${version}`);
  });

  test(`a sentinel of ${version} set to return numbers as strings: every operation works`, async (t) => {
    const client = (create as typeof createSentinel)({
      name: group.name,
      sentinelRootNodes: [...group.sentinels],
      commandOptions: { typeMapping: { [RESP_TYPES.NUMBER]: String } },
    });
    client.on('error', () => {});
    await client.connect();
    t.after(() => client.destroy());
    assert.equal(typeof (await client.incr('counter')), 'string');
    const store = new RedisStore(client);
    await using lease = await tryAcquire(store, 'strings');
    assert.ok(Number.isSafeInteger(lease?.fence));
    assert.equal(await tryAcquire(store, 'strings'), null);
    await lease?.extend();
    assert.equal(await lease?.release(), true);
    assert.equal(typeof (await client.incr('counter')), 'string', 'the setting is unchanged');
  });
}

test('watching a lock does not clear the client-side cache of a sentinel client', async (t) => {
  const clientSideCache = new BasicPooledClientSideCache();
  const { name, sentinels } = group;
  const client = createSentinel({
    name,
    sentinelRootNodes: [...sentinels],
    RESP: 3,
    clientSideCache,
  });
  client.on('error', () => {});
  await client.connect();
  t.after(() => client.destroy());
  const { store: holder, close } = await openIoredis(group);
  t.after(close);
  await client.set('cached', 'value');
  assert.equal(await client.get('cached'), 'value');
  assert.equal(clientSideCache.size(), 1);
  await assertWakes(holder, new RedisStore(client), 'cached');
  await delay(200);
  assert.equal(clientSideCache.size(), 1);
  assert.equal(await client.get('cached'), 'value');
  assert.equal(clientSideCache.stats().hitCount, 1);
});

test('after a failover, leases can be renewed and locks can be taken', async (t) => {
  const opened = await Promise.all(
    Object.entries(clients).map(async ([name, open]) => {
      const { store, close } = await open(group);
      t.after(close);
      return { name, store, lease: await tryAcquire(store, name, { ttl: 60_000 }) };
    }),
  );
  // Sentinel may promote a replica that lags behind its master.
  await eventually('the replicas have the locks', async () => {
    const keys = opened.map(({ name }) => `"dlock:${name}"`).join(' ');
    const counts = await Promise.all(group.servers.map(({ port }) => ask(port, `EXISTS ${keys}`)));
    return counts.every((count) => count === `:${opened.length}\r\n`);
  });
  const before = await group.master();
  const [sentinel] = group.sentinels;
  // Sentinel refuses until it knows a replica that it can promote.
  const failOver = () => ask(Number(sentinel?.port), `SENTINEL FAILOVER ${group.name}`);
  await eventually('the failover begins', async () => /OK/.test(`${await failOver()}`));
  await eventually(
    'another server is the master',
    async () => (await group.master()) !== before,
    60_000,
  );
  // The old master accepts writes for about ten more seconds, and the clients could go on using it.
  await eventually(
    'the old master has become a replica',
    async () => /role:slave/.test(`${await ask(before.port, 'INFO replication')}`),
    60_000,
  );
  for (const { name, store, lease } of opened) {
    await eventually(
      `${name} finds the new master`,
      () => isFree(store, 'other').catch(() => false),
      60_000,
    );
    await lease?.extend();
    assert.equal(await lease?.release(), true);
  }
});
