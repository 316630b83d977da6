/** The installed package with the oldest version of each client that the manual names, with mongodb 8, and `openStore` on each runtime. */
import assert from 'node:assert/strict';
import { after, type TestContext, test } from 'node:test';
import { execa } from 'execa';
import { Redis } from 'ioredis';
import { Client } from 'pg';
import { eventually } from '../../src/testing/fixture.js';
import { stores } from '../support/every-store.js';
import { startCluster } from '../support/servers/cluster.js';
import { withoutMongodb as skip } from '../support/servers/mongodb.js';
import { startPostgres } from '../support/servers/postgres.js';
import { startRedis } from '../support/servers.js';
import { Consumer, runtimes, testedVersions } from './consumer.js';

const oldest = {
  '@aws-sdk/client-dynamodb': '3.521.0',
  '@valkey/valkey-glide': '2.0.1',
  ioredis: '5.0.0',
  iovalkey: '0.4.0',
  mariadb: '3.0.0',
  'memcache-client': '1.0.2',
  mongodb: '6.0.0',
  mongoose: '8.0.0',
  mysql2: '3.0.0',
  pg: '8.0.3',
  postgres: '3.4.0',
  redis: '4.0.0',
};

const { file: _, quorum: __, ...onServers } = stores;
const available = Object.values(onServers).filter((store) => !('skip' in store && store.skip));
const running = await Promise.all(available.map((store) => store.start()));
after(() => Promise.all(running.map((store) => store[Symbol.asyncDispose]())));
const urls = running.map(({ url }) => url);
const schemes = urls.map((url) => url.split(':')[0]);

test('the oldest clients', { skip }, async (t) => {
  await using consumer = await Consumer.create(oldest);
  await consumer.add('package/consumers/opened.mjs', 'opened.mjs');

  await t.test("take locks through openStore, and as the application's clients", async () => {
    const printed = (await consumer.runConsumer('own-clients.mjs', { args: urls })).split('\n');
    assert.deepEqual(printed.slice(0, urls.length), schemes);
    assert.equal(printed.length, urls.length + Object.keys(oldest).length);
  });

  await t.test('pg cancels a commit that waits for a standby', async () => {
    await using server = await startPostgres(['-c', 'synchronous_standby_names=gone']);
    await consumer.write(
      'cancel.mjs',
      `import { openStore } from 'dlock-js/open';
      const store = await openStore(process.argv[2], { timeout: '2s' });
      await store.acquire('job', 'token', 1000).catch(({ message }) => console.log(message));
      await store.close();`,
    );
    assert.match(await consumer.run('cancel.mjs', { args: [server.url] }), /no answer/);
    const admin = new Client(server.url);
    await admin.connect();
    const waiting = "SELECT FROM pg_stat_activity WHERE wait_event = 'SyncRep'";
    await eventually(
      'nothing waits',
      async () => (await admin.query(waiting)).rows.length === 0,
    ).finally(() => admin.end());
  });
});

test("mongodb 7 takes locks through openStore, and as the application's client", {
  skip,
}, async () => {
  await using consumer = await Consumer.create({ mongodb: '^7' });
  await consumer.add('package/consumers/opened.mjs', 'opened.mjs');
  await consumer.write(
    'mongodb.mjs',
    `import { indexes, MongoStore } from 'dlock-js/mongodb';
    import { MongoClient } from 'mongodb';
    import { useByTwo } from './opened.mjs';
    const client = new MongoClient(process.argv[2]);
    const locks = client.db().collection('own_locks');
    await locks.createIndexes(indexes());
    await useByTwo(new MongoStore(locks), new MongoStore(locks));
    await client.close();
    console.log('own client');`,
  );
  const args = urls.filter((url) => url.startsWith('mongodb:'));
  const printed = await consumer.run('mongodb.mjs', { args });
  assert.equal(printed, 'mongodb\nown client');
});

for (const redis of ['4.0.0', '4.7.1', '5.0.0']) {
  test(`node-redis ${redis} outlasts a server that is full, and ends once the store is closed`, async (t) => {
    await using consumer = await Consumer.create({ redis });
    await using server = await startRedis();
    await using cluster = await startCluster();
    await consumer.write(
      'full.mjs',
      `import { once } from 'node:events';
      import { locked } from 'dlock-js';
      import { openStore } from 'dlock-js/open';
      const store = await openStore(process.argv[2], { timeout: '20s' });
      console.log((await locked(store, 'job', () => {})).ran);
      await once(process.stdin.resume(), 'end');
      await store.close();`,
    );
    const nodes = cluster.nodes.map(({ port }) => port);
    const places = [
      [`${server.url}?protocol=2`, [server.port]],
      [`redis+cluster://127.0.0.1:${nodes[0]}`, nodes],
    ] as const;
    // As the manual says, a cluster of the earliest versions does crash.
    for (const [url, ports] of redis === '4.0.0' ? places.slice(0, 1) : places) {
      const child = execa(process.execPath, ['full.mjs', url], {
        cwd: consumer.folder,
        timeout: 60_000,
      });
      await Promise.race([child, new Promise((resolve) => child.stdout.once('data', resolve))]);
      const admins = await Promise.all(ports.map((port) => fill(t, port)));
      const refusals = async () =>
        (await Promise.all(admins.map((admin) => admin.refusals()))).some((count) => count >= 3);
      await Promise.race([child, eventually('it was refused several times', refusals)]);
      child.stdin.end();
      assert.equal((await child).stdout, 'true');
    }
  });
}

for (const croner of ['9', '10']) {
  test(`schedule refuses croner ${croner}`, async () => {
    await using consumer = await Consumer.create({ croner });
    await consumer.write(
      'job.mjs',
      `import { MemoryStore } from 'dlock-js/memory';
      import { schedule } from 'dlock-js/schedule';
      await schedule(new MemoryStore(), 'import', '@hourly', () => {}).stop();`,
    );
    await assert.rejects(consumer.run('job.mjs'), /needs croner 11 .* npm install croner@11/);
  });
}

/** Takes the only place on a server, and disconnects all other clients. */
async function fill(t: TestContext, port: number) {
  const admin = new Redis(port, '127.0.0.1').on('error', () => {});
  t.after(() => admin.disconnect());
  await admin.config('SET', 'maxclients', '1');
  await admin.client('KILL', 'TYPE', 'NORMAL');
  return {
    refusals: async () => Number(/rejected_connections:(\d+)/.exec(await admin.info('stats'))?.[1]),
  };
}

test('openStore', async (t) => {
  const versions = await testedVersions();
  const clients = [
    '@aws-sdk/client-dynamodb',
    'memcache-client',
    'mongodb',
    'mysql2',
    'pg',
    'redis',
  ];
  await using consumer = await Consumer.create(
    Object.fromEntries(clients.map((name) => [name, versions[name] ?? '*'])),
  );
  for (const [name, find] of Object.entries(runtimes)) {
    await t.test(`works with every server on ${name}`, async () => {
      const printed = await consumer.runConsumer('opened.mjs', {
        runtime: await find(),
        args: urls,
      });
      assert.deepEqual(printed.split('\n'), schemes);
    });
  }
});
