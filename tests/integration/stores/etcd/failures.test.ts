/** EtcdStore during crashes, frozen nodes and network partitions: a lock never has two holders. */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { acquire, type Lease, type LockStore, StoreError, settled, tryAcquire } from 'dlock-js';
import { EtcdStore } from 'dlock-js/etcd';
import { eventually, isFree, thief } from '../../../../src/testing/fixture.js';
import { acquireThroughOutages, ask, keysUnder } from '../../../support/etcd-talk.js';
import { countTogether } from '../../../support/many-processes.js';
import { startProxy } from '../../../support/proxy/proxy.js';
import { type EtcdCluster, startEtcdCluster } from '../../../support/servers/etcd.js';
import { startSilentServer } from '../../../support/servers/silent.js';
import { type OwnServer, startEtcd } from '../../../support/servers.js';

// The store itself does not keep the process alive.
const alive = setInterval(() => {}, 60_000);
after(() => clearInterval(alive));

const addressesOf = (urls: readonly string[]) => urls.map((url) => url.slice('http://'.length));

describe('etcd of one node', () => {
  let server: OwnServer & { url: string };
  let store: LockStore;

  before(async () => {
    server = await startEtcd();
    store = new EtcdStore(server.url);
  });
  after(() => server.stop());

  test('after all locks are released, no keys and leases are left', async () => {
    const leases = async (): Promise<{ ID: string }[]> =>
      (await ask(server.url, 'lease/leases', {})).leases ?? [];
    const before = new Set((await leases()).map(({ ID }) => ID));
    const other = new EtcdStore(server.url);
    const lease = await tryAcquire(store, 'left', { ttl: 60_000 });
    assert.equal(await tryAcquire(store, 'left'), null);
    await lease?.extend(70_000);
    await using _ = await other.watch('left', () => {});
    assert.equal((await other.acquire('left', thief, 60_000, 60_000)).granted, false);
    assert.equal(await other.release('left', thief), false, 'it gives up its place');
    const waiting = acquire(other, 'left');
    await delay(50);
    await lease?.release();
    assert.equal(await (await waiting).release(), true);
    for (const each of [store, other]) assert.equal(await settled(each, { wait: 30_000 }), true);
    const left = (await leases()).filter(({ ID }) => !before.has(ID));
    assert.deepEqual(left, []);
    assert.deepEqual(await keysUnder(server.url, 'dlock:left'), []);
    assert.deepEqual(await keysUnder(server.url, 'dlock:\0'), []);
  });

  test('locks, their expiry and their fences survive a crash of the server', async () => {
    const first = await store.acquire('kept', 'a'.repeat(32), 60_000);
    await server.restart();
    assert.equal((await store.acquire('kept', thief, 60_000)).granted, false);
    assert.deepEqual(await store.acquire('kept', 'a'.repeat(32), 60_000), first);
    assert.equal(await store.extend('kept', 'a'.repeat(32), 60_000), true);
    assert.equal(await store.release('kept', 'a'.repeat(32)), true);
    const second = await store.acquire('kept', thief, 60_000);
    assert.ok(first.granted && second.granted && Number(second.fence) > Number(first.fence));
    assert.equal(await store.release('kept', thief), true);
  });

  test('a process that waits during a restart of the server gets the lock afterwards', async () => {
    await store.acquire('restarted', thief, 60_000);
    const waiting = acquireThroughOutages(new EtcdStore(server.url), 'restarted');
    waiting.catch(() => {});
    await eventually('it has a place', async () => {
      return (await keysUnder(server.url, 'dlock:\0')).length === 1;
    });
    await server.restart();
    assert.equal(await store.release('restarted', thief), true);
    assert.equal(await (await waiting).release(), true);
  });

  test('compaction does not affect holders and waiting processes', async () => {
    const lease = await acquire(store, 'compacted');
    const waiting = acquire(new EtcdStore(server.url), 'compacted');
    await eventually('it has a place', async () => {
      return (await keysUnder(server.url, 'dlock:\0')).length === 1;
    });
    const { header } = await ask(server.url, 'kv/range', { key: 'eA==' });
    await ask(server.url, 'kv/compaction', { revision: header.revision, physical: true });
    await lease.extend();
    assert.equal(await lease.release(), true);
    assert.equal(await (await waiting).release(), true);
  });

  test('each lock gets a new lease of etcd, rounded up to whole seconds', async () => {
    const seen = new Set<string>();
    for (let round = 0; round < 5; round++) {
      await using lease = await tryAcquire(store, 'anew', { ttl: 20_001 });
      assert.ok(lease);
      const [pair] = await keysUnder(server.url, 'dlock:anew');
      assert.ok(pair && !seen.has(pair.lease), 'the lease is new');
      seen.add(pair.lease);
      const { grantedTTL } = await ask(server.url, 'lease/timetolive', { ID: pair.lease });
      assert.equal(grantedTTL, '21');
    }
  });

  test('a request succeeds although its new lease has expired before it was used', async () => {
    let isNextSpoilt = false;
    await using proxy = await startProxy(server.port, (link) => {
      for (const socket of [link.client, link.server]) socket.once('close', link.cut);
      link.client.pipe(link.server);
      link.server.on('data', async (bytes) => {
        const [, ID] = /"ID":"(\d+)","TTL":"\d+"}$/.exec(`${bytes}`.trim()) ?? [];
        if (ID && isNextSpoilt) {
          isNextSpoilt = false;
          await ask(server.url, 'lease/revoke', { ID });
        }
        link.client.write(bytes);
      });
    });
    const stalled = new EtcdStore(`http://127.0.0.1:${proxy.port}`);
    const spoilt = async <T>(request: () => Promise<T>) => {
      isNextSpoilt = true;
      const answer = await request();
      assert.equal(isNextSpoilt, false, 'a lease was revoked');
      return answer;
    };
    const holder = 'a'.repeat(32);
    assert.ok((await spoilt(() => stalled.acquire('stalled', holder, 60_000))).granted);
    assert.equal(await spoilt(() => stalled.extend('stalled', holder, 70_000)), true);
    await using _ = await stalled.watch('stalled', () => {});
    assert.ok(
      'placeFor' in (await spoilt(() => stalled.acquire('stalled', thief, 60_000, 60_000))),
    );
    for (const token of [thief, holder]) await stalled.release('stalled', token);
  });

  test('requests to a frozen server time out, and leave no lock behind when it continues', async () => {
    const impatient = new EtcdStore(server.url, { timeout: 500, ttl: 3_000 });
    await server.freeze();
    await assert.rejects(tryAcquire(impatient, 'frozen'), (error: Error) => {
      assert.ok(error instanceof StoreError);
      assert.match(error.message, /within 500 ms/);
      return true;
    });
    await server.thaw();
    assert.equal(await settled(impatient, { wait: 30_000 }), true);
    await eventually('it is free', () => isFree(store, 'frozen'));
  });

  test('requests time out if the server accepts connections but never answers', async () => {
    await using silent = await startSilentServer();
    const asked = new EtcdStore(`http://127.0.0.1:${silent.port}`, { timeout: 300 });
    await assert.rejects(tryAcquire(asked, 'silent', { ttl: 1_000 }), { code: 'ERR_DLOCK_STORE' });
    await assert.rejects(
      asked.watch('silent', () => {}),
      /within 300 ms/,
    );
  });

  test('the store skips endpoints that are unreachable or do not answer', async () => {
    await using silent = await startSilentServer();
    const endpoints = ['http://127.0.0.1:1', `http://127.0.0.1:${silent.port}`, server.url];
    await using lease = await tryAcquire(new EtcdStore(endpoints, { timeout: 8_000 }), 'next');
    assert.ok(lease);
    await lease.extend();
  });

  test('the error has the message of the server', async () => {
    // The server refuses a request only after it has read all of it.
    const store = new EtcdStore(server.url, { timeout: 30_000 });
    const tooLong = store.acquire('said', 'x'.repeat(3_000_000), 1_000);
    await assert.rejects(tooLong, /received message larger than max/);
    await using closed = await startEtcd(['--enable-grpc-gateway=false']);
    const attempt = tryAcquire(new EtcdStore(closed.url), 'said', { ttl: 1_000 });
    await assert.rejects(attempt, /HTTP status 404, and not JSON but "404 page not found/);
  });
});

/** Resolves once the cluster has a leader again, so that the lease can be extended. */
function renewed(lease: Lease): Promise<void> {
  const isExtended = () =>
    lease.extend().then(
      () => true,
      () => false,
    );
  return eventually('it is renewed', isExtended);
}

describe('etcd of three nodes', () => {
  let cluster: EtcdCluster;
  before(async () => {
    cluster = await startEtcdCluster();
  });
  after(() => cluster.stop());
  const open = (endpoints = cluster.endpoints) =>
    new EtcdStore(endpoints, { timeout: 12_000, ttl: 120_000 });

  test('4 processes count to 40 without a lost update', async () => {
    await countTogether(`etcd://${addressesOf(cluster.endpoints)}`, 4, 10);
  });

  test('a lease survives the crash of the leader', async () => {
    const store = open();
    const lease = await tryAcquire(store, 'led', { ttl: 120_000 });
    assert.ok(lease);
    const leader = await cluster.leader();
    await leader.kill();
    await renewed(lease);
    assert.equal(lease.held, true);
    assert.equal((await store.acquire('led', thief, 60_000)).granted, false);
    const before = lease.fence;
    assert.equal(await lease.release(), true);
    await using next = await tryAcquire(store, 'led');
    assert.ok(Number(next?.fence) > Number(before));
    await leader.restart();
  });

  test('while the leader is frozen, the store uses another node, and wakes waiting processes', async () => {
    const store = open();
    const lease = await acquireThroughOutages(store, 'stopped');
    const leader = await cluster.leader();
    await leader.freeze();
    await renewed(lease);
    const waiting = acquireThroughOutages(open(cluster.endpoints.toReversed()), 'stopped');
    waiting.catch(() => {});
    const awake = cluster.endpoints[cluster.nodes.findIndex((node) => node !== leader)] ?? '';
    await eventually('it has a place', async () => (await keysUnder(awake, 'dlock:\0')).length > 0);
    assert.equal(await lease.release(), true);
    assert.equal(await (await waiting).release(), true);
    await leader.thaw();
  });

  test('a node that has lost the majority grants no lock: requests time out', async () => {
    const store = open();
    const lease = await acquireThroughOutages(store, 'cut');
    const [, ...others] = cluster.nodes;
    const timeout = 1_000;
    const alone = new EtcdStore(cluster.endpoints[0] as string, { timeout });
    for (const node of others) await node.freeze();
    for (const name of ['cut', 'fresh']) {
      await assert.rejects(tryAcquire(alone, name, { ttl: 2_000 }), { code: 'ERR_DLOCK_STORE' });
    }
    // The node must not answer from its own copy, which may be out of date.
    await assert.rejects(alone.extend('fresh', thief, 60_000));
    for (const node of others) await node.thaw();
    await renewed(lease);
    assert.equal((await store.acquire('cut', thief, 60_000)).granted, false);
    assert.equal(await lease.release(), true);
    assert.equal(await settled(alone, { wait: 30_000 }), true);
  });
});
