/** What `checkStore` finds on Memcached, etcd, MongoDB and DynamoDB, and in a quorum. */
import assert from 'node:assert/strict';
import { after, describe, test } from 'node:test';
import { DynamoDB } from '@aws-sdk/client-dynamodb';
import { tryAcquire } from 'dlock-js';
import { checkStore } from 'dlock-js/check';
import { DynamoStore } from 'dlock-js/dynamodb';
import { indexes, MongoStore } from 'dlock-js/mongodb';
import { openStore } from 'dlock-js/open';
import { QuorumStore } from 'dlock-js/quorum';
import { MemcacheClient } from 'memcache-client';
import { MongoClient } from 'mongodb';
import { passOn, startProxy } from '../../support/proxy/proxy.js';
import { localConfig, startDynamodb } from '../../support/servers/dynamodb.js';
import { startEtcdCluster } from '../../support/servers/etcd.js';
import { startMongodb, withoutMongodb } from '../../support/servers/mongodb.js';
import { startTwemproxy } from '../../support/servers/twemproxy.js';
import { startEtcd, startMemcached, startRedis } from '../../support/servers.js';
import { assertFinds, assertUnsafe, cutOnceAt, startBalancer, withPort } from './findings.js';

const at = (scheme: string, { port }: { port: number }) => `${scheme}://127.0.0.1:${port}`;

const forgetful = { durability: /restart of Memcached/ };

function changingAnswers(port: number, change: (text: string) => string) {
  return startProxy(port, (link) => {
    passOn(link);
    link.server.unpipe().on('data', (bytes: Buffer) => link.client.write(change(`${bytes}`)));
    link.server.resume();
  });
}

describe('Memcached', () => {
  test('as the manual describes it has only advice on restarts, unless a proxy hides its stats', async () => {
    await using server = await startMemcached();
    await assertFinds(at('memcache', server), forgetful);
    await using proxy = await startTwemproxy('memcached', server.port);
    await assertFinds(at('memcache', proxy), { ...forgetful, 'settings-unread': /evictions/ });
  });

  test('runs with -C or -M', async () => {
    await using withoutCas = await startMemcached(['-C']);
    await assertFinds(at('memcache', withoutCas), { ...forgetful, 'no-compare-and-swap': /-C/ });
    await using withoutEvictions = await startMemcached(['-M']);
    await assertFinds(at('memcache', withoutEvictions), { ...forgetful, 'server-setting': /-M/ });
  });

  for (const [size, count, expected] of [
    [32, 60_000, { eviction: /may have been locks/ }],
    [10_000, 1_000, { 'memory-pressure': /larger than a lock/ }],
  ] as const) {
    test(`has evicted items of ${size} bytes`, async () => {
      await using server = await startMemcached(['-m', '2']);
      await assertFinds(at('memcache', server), forgetful);
      const cache = new MemcacheClient({ server: server.address, cmdTimeout: 60_000 });
      await using _cache = { [Symbol.asyncDispose]: async () => cache.shutdown() };
      let pages = 0;
      const set = () => cache.set(`page:${pages++}`, 'x'.repeat(size));
      while (pages < count) await Promise.all(Array.from({ length: 1_000 }, set));
      await assertFinds(at('memcache', server), { ...forgetful, ...expected });
      await using proxy = await cutOnceAt(server, 'stats items');
      await assertFinds(at('memcache', proxy), { ...forgetful, 'settings-unread': /evicts locks/ });
    });
  }

  for (const [line, expected] of [
    ['slab_reassign_evictions_nomem 7', { eviction: /evicted 7 items/ }],
    ['proxy_conn_requests 7', { 'settings-unread': /those of a proxy/ }],
  ] as const) {
    test(`reports ${line}`, async () => {
      await using server = await startMemcached();
      const change = (text: string) => text.replace(/STAT evictions 0\r\n/, `$&STAT ${line}\r\n`);
      await using proxy = await changingAnswers(server.port, change);
      await assertFinds(at('memcache', proxy), { ...forgetful, ...expected });
    });
  }

  test('is one of two behind an address', async () => {
    await using first = await startMemcached();
    await using second = await startMemcached();
    await using balancer = await startBalancer([first, second]);
    await assertFinds(at('memcache', balancer), { ...forgetful, 'several-servers': /got a lock/ });
  });
});

describe('etcd', { concurrency: true }, () => {
  test('has no finding as a single node, but two such nodes are no cluster', async () => {
    await using first = await startEtcd();
    await assertFinds(at('etcd', first), {});
    await using second = await startEtcd(['--initial-cluster-token', 'second']);
    const url = `${at('etcd', first)},127.0.0.1:${second.port}`;
    await assertFinds(url, { 'several-servers': /different clusters/ });
  });

  test('is judged by its version if it is a cluster', async () => {
    await using cluster = await startEtcdCluster();
    for (const [version, expected] of [
      ['3.4.30', { 'server-version': /3\.4\.42/ }],
      ['3.5.27', { 'server-setting': /3\.5\.28/ }],
      ['3.5.28', {}],
      ['3.6.10', {}],
    ] as const) {
      // The tests have one version of etcd, so a proxy reports the others.
      await using proxy = await changingAnswers(cluster.nodes[0]?.port ?? 0, withVersion(version));
      await assertFinds(at('etcd', proxy), expected);
    }
  });

  test('shows its status and its members only to root', async () => {
    await using server = await startEtcd();
    const denied = '"code":7,"message":"etcdserver: permission denied"';
    const hide = (text: string) =>
      /"members"|"dbSize"/.test(text)
        ? text
            .replace('200 OK', '403 No')
            .replace(/(?<=\r\n\r\n\{).*(?=\})/, (old) => denied.padEnd(old.length))
        : withVersion('3.6.9')(text);
    await using proxy = await changingAnswers(server.port, hide);
    const { location } = await assertFinds(at('etcd', proxy), {});
    assert.equal(location, (await assertFinds(at('etcd', server), {})).location);
  });

  test('has reached its quota', async () => {
    await using server = await startEtcd(['--quota-backend-bytes', '100000']);
    const body = JSON.stringify({ key: 'AA==', value: 'A'.repeat(200_000) });
    await fetch(`${server.url}/v3/kv/put`, { method: 'POST', body });
    await assertFinds(at('etcd', server), { full: /quota/ });
  });
});

/** Replaces the answer to `/version`. Spaces make up for the difference in length. */
function withVersion(version: string): (text: string) => string {
  const fields = /"etcdserver":"[^"]+","etcdcluster":"[^"]+"/;
  return (text) => text.replace(fields, (old) => `"etcdserver":"${version}"`.padEnd(old.length));
}

describe('MongoDB', { skip: withoutMongodb }, () => {
  test('is checked without creating a collection or an index', async () => {
    await using set = await startMongodb();
    await using client = new MongoClient(set.url);
    const db = client.db();
    await assertFinds(set.url, { 'not-created': /no collection dlock_locks/ });
    await using proxy = await cutOnceAt(set.members[0] ?? assert.fail(), 'listCollections');
    await using cutOff = await openStore(`${at('mongodb', proxy)}/dlock?directConnection=true`);
    await assert.rejects(checkStore(cutOff), { name: 'StoreError' });
    assert.deepEqual(await db.listCollections().toArray(), []);

    const locks = await db.createCollection('dlock_locks');
    await assertFinds(set.url, { 'no-clean-up': /index/ });
    await assertFinds(new MongoStore(locks), { 'no-clean-up': /index/ });
    await locks.createIndexes(indexes());
    const { location } = await assertFinds(set.url, {});
    assert.equal((await assertFinds(new MongoStore(locks), {})).location, location);

    const collated = await db.createCollection('collated', {
      collation: { locale: 'en', numericOrdering: true },
    });
    await collated.createIndexes(indexes());
    await assertFinds(new MongoStore(collated), { 'server-setting': /collation/ });

    const capped = await db.createCollection('capped', { capped: true, size: 4_096 });
    await assertUnsafe(new MongoStore(capped), { 'table-definition': /capped/ });
    await locks.deleteMany();
    await locks.createIndex({ title: 1 }, { unique: true });
    await assertFinds(set.url, { 'table-definition': /unique index/ });
  });

  test('is a secondary, to which the client is tied', async () => {
    await using set = await startMongodb(2);
    await using client = new MongoClient(set.url);
    const locks = client.db().collection('dlock_locks');
    await locks.createIndexes(indexes());
    await locks.insertOne({}, { writeConcern: { w: 2 } });
    const { hosts, primary } = await client.db().command({ hello: 1 });
    const secondary = hosts.find((host: string) => host !== primary);
    const url = `mongodb://${secondary}/dlock?directConnection=true`;
    const expected = { replica: /not (the )?primary/ };
    await Promise.all([
      assertUnsafe(url, expected),
      assertUnsafe(`${url}&collection=missing`, expected),
    ]);
  });
});

describe('DynamoDB', async () => {
  const server = await startDynamodb();
  after(() => server.stop());

  /** dynalite has no global tables, no time to live and no permissions, so `change` adds them to its answers. */
  function storeWith(change: (output: object) => void, config = {}, table?: string) {
    const client = new DynamoDB({ ...localConfig(server.port), ...config });
    client.middlewareStack.add(
      (next, { commandName }) =>
        async (request) => {
          const result = await next(request);
          const expiry = { TimeToLiveStatus: 'ENABLED', AttributeName: 'expires' };
          Object.assign(result.output, { TimeToLiveDescription: expiry });
          if (commandName === 'DescribeTableCommand') change(Object(result.output).Table);
          return result;
        },
      { step: 'initialize' },
    );
    const dispose = async () => client.destroy();
    return Object.assign(new DynamoStore(client, { table }), { [Symbol.asyncDispose]: dispose });
  }

  test('as the manual describes it has no finding', async () => {
    await using store = storeWith(() => {});
    await assertFinds(store, {});
  });

  test('has no time to live', async (t) => {
    const client = new DynamoDB(localConfig(server.port));
    t.after(() => client.destroy());
    await assertFinds(new DynamoStore(client), { 'no-clean-up': /time to live/ });
  });

  test('has a global table', async () => {
    await using store = storeWith((table) => Object.assign(table, { Replicas: [{}] }));
    await assertFinds(store, { 'several-servers': /global table/ });
  });

  test('does not let the user describe the table', async () => {
    await using store = storeWith(() => assert.fail('not authorized'));
    await assertFinds(store, { 'settings-unread': /DescribeTable/ });
  });

  test('lacks the table', async () => {
    await using store = storeWith(() => {}, {}, 'other');
    await assertFinds(store, { 'table-missing': /no table other/ });
  });

  test('is used in the adaptive retry mode', async () => {
    await using store = storeWith(() => {}, { retryMode: 'adaptive' });
    await assertFinds(store, { 'client-setting': /adaptive/ });
  });
});

describe('a quorum', async () => {
  const start = (...settings: string[]) => startRedis(['--appendonly', 'yes', ...settings]);
  const [first, second, third] = await Promise.all([start(), start(), start()]);
  const cache = await startMemcached();
  after(() => Promise.all([first, second, third, cache].map((server) => server.stop())));

  test('needs three members', async () => {
    await assertFinds([first.url, second.url, at('memcache', cache)].join(), forgetful);
    await assertFinds([first.url, second.url].join(), { 'quorum-size': /three or five/ });
  });

  test('names the member that has a fault', async () => {
    await using evicting = await start('--maxmemory', '9mb', '--maxmemory-policy', 'allkeys-lru');
    await assertFinds([first.url, evicting.url, second.url].join(), {
      eviction: new RegExp(`^Member 2 \\(${evicting.url}\\): `),
    });
  });

  test('has two databases of one Redis, under two addresses', async () => {
    await using proxy = await startProxy(first.port);
    const url = [first.url, second.url, `${withPort(first.url, proxy)}/1`].join();
    await assertFinds(url, { 'same-server': /^Member 3 [^\n]*$/ });
  });

  test('has two prefixes of one Memcached', async () => {
    await using a = await openStore(at('memcache', cache), { prefix: 'a:' });
    await using b = await openStore(at('memcache', cache), { prefix: 'b:' });
    await using c = await openStore(first.url);
    await assertFinds(new QuorumStore([a, b, c]), {
      ...forgetful,
      'same-server': /^Member 2 [^\n]*$/,
    });
  });

  test('has a member that cannot be compared with the others', async () => {
    await using proxy = await cutOnceAt(cache, ':dlock-check-');
    await using store = await openStore(at('memcache', proxy), { prefix: 'app/' });
    await using server = await startMemcached();
    await using other = await openStore(at('memcache', server));
    await assertFinds(new QuorumStore([store, other]), {
      ...forgetful,
      'settings-unread': /^Member 1 .*on the same server/,
      'quorum-size': /three/,
    });
  });

  test('is checked while a minority is down, and is an outage without a majority', async () => {
    await using store = await openStore([first.url, second.url, third.url].join());
    await using lease = await tryAcquire(store, 'import', { ttl: '10m' });
    await third.kill();
    await assertFinds(store, { 'member-unreachable': /^Member 3 / });
    assert.equal(await lease?.release(), true);
    await second.kill();
    await assert.rejects(checkStore(store), { name: 'StoreError', message: /no majority/ });
  });
});
