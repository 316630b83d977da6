/** With `waitForStore`, a wait outlasts a server that is restarted, frozen or replaced. */
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { describe, test } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import { acquire, acquireAll, type LockStore, locked, once, StoreError, subscribe } from 'dlock-js';
import { IoredisStore } from 'dlock-js/ioredis';
import { openStore } from 'dlock-js/open';
import { Redis } from 'ioredis';
import { eventually } from '../../../src/testing/fixture.js';
import { everyStore, open, stores } from '../../support/every-store.js';
import { openIoredis, openNodeRedis } from '../../support/sentinel-clients.js';
import { startSentinelGroup } from '../../support/servers/sentinel.js';
import { startRedis } from '../../support/servers.js';

const waitForStore = true;
const patient = { wait: '2m', waitForStore, ttl: '6s' } as const;

/** Resolves once a try for a lock whose name begins with `name` has failed. */
function failure(name: string): Promise<void> {
  return new Promise((resolve) => {
    const unsubscribe = subscribe('abandoned', (event) => {
      if (!event.name.startsWith(name) || event.reason !== 'store-error') return;
      unsubscribe();
      resolve();
    });
  });
}

/** Calls each of the four functions during an outage, which `recover` ends after each call has failed once. */
async function assertOutlasts(store: LockStore, recover: () => Promise<unknown>): Promise<void> {
  const [first, second, third, fourth] = [randomUUID(), randomUUID(), randomUUID(), randomUUID()];
  const ran: string[] = [];
  const failures = [first, second, third, fourth].map(failure);
  const calls = Promise.all([
    acquire(store, first, patient).then((lease) => lease.release()),
    acquireAll(store, [`${second} a`, `${second} b`], patient).then((leases) => leases.release()),
    locked(store, third, () => ran.push('locked'), patient).then((outcome) => outcome.ran),
    once(store, fourth, '2026-11-24T05', () => ran.push('once'), patient).then(
      (outcome) => outcome.ran,
    ),
  ]);
  await Promise.race([Promise.all(failures), calls.then(() => assert.fail('no outage'))]);
  await recover();
  assert.deepEqual(await calls, [true, true, true, true]);
  assert.deepEqual(ran.sort(), ['locked', 'once']);
}

describe('every store', { concurrency: 2 }, () => {
  for (const { kind, skip, start } of everyStore.filter((each) => each !== stores.file)) {
    // The local DynamoDB would lose its table in a restart.
    const restarts = kind !== stores.dynamodb.kind;
    test(`${kind}: the calls outlast a freeze${restarts ? ' and a restart' : ''}`, {
      skip,
    }, async () => {
      await using running = await start();
      await using store = await open(running.url, { timeout: '3s' });
      const all = (action: 'freeze' | 'thaw' | 'kill' | 'restart') =>
        Promise.all(running.servers.map((server) => server[action]()));
      await locked(store, 'first', () => {}, patient);
      await all('freeze');
      await assertOutlasts(store, () => all('thaw'));
      if (!restarts) return;
      await all('kill');
      await assertOutlasts(store, () => all('restart'));
    });
  }
});

describe('Redis', { concurrency: true }, () => {
  test('200 callers of one lock run once each after a restart, and a caller without the option fails', async (t) => {
    await using server = await startRedis();
    const client = new Redis(server.url, { enableOfflineQueue: false, retryStrategy: () => 100 });
    t.after(() => client.disconnect());
    const store = new IoredisStore(client.on('error', () => {}));
    await locked(store, 'stock', () => {}, patient);
    await server.kill();
    const runs = Array.from({ length: 200 }, () => 0);
    let inside = 0;
    const work = async (index: number) => {
      assert.equal(++inside, 1);
      runs[index] = Number(runs[index]) + 1;
      await setImmediate();
      inside -= 1;
    };
    const calls = runs.map((_, index) => locked(store, 'stock', () => work(index), patient));
    await assert.rejects(acquire(store, 'stock', { wait: '2m' }), StoreError);
    await server.restart();
    await Promise.all(calls);
    assert.deepEqual(runs, Array(200).fill(1));
  });

  test('the calls outlast a failover by Sentinel, on both clients', async (t) => {
    // The failover must take clearly longer than `timeout`, or no request of ioredis fails.
    await using group = await startSentinelGroup(6_000);
    const options = { timeout: 2_000 };
    const opened = [await openNodeRedis(group, options), await openIoredis(group, options)];
    t.after(() => Promise.all(opened.map(({ close }) => close())));
    for (const { store } of opened) await locked(store, 'first', () => {}, patient);
    const old = await group.master();
    await old.kill();
    const failover = () =>
      eventually('a replica is the master', async () => (await group.master()) !== old, 90_000);
    await Promise.all(opened.map(({ store }) => assertOutlasts(store, failover)));
  });

  test('a wrong password causes a warning, and is named when the wait ends', async (t) => {
    await using server = await startRedis(['--requirepass', 'right']);
    const warnings = t.mock.fn();
    process.on('warning', warnings);
    t.after(() => process.off('warning', warnings));
    await using store = await openStore(server.url.replace('//', '//:wrong@'));
    const call = acquire(store, 'password', { wait: '25s', waitForStore });
    await assert.rejects(call, /^StoreError: .*WRONGPASS/);
    const given = warnings.mock.calls.map((each) => each.arguments[0]);
    const warning = given.find(({ message }) => message.includes('"password"'));
    assert.equal(warning?.code, 'DLOCK_WAITING_FOR_STORE');
    assert.match(warning.message, /WRONGPASS/);
  });
});

describe('closing a store from openStore ends an endless wait', { concurrency: true }, () => {
  for (const { kind, start } of [stores.redis, stores.postgres, stores.quorum]) {
    for (const when of ['during an outage', 'behind a holder']) {
      test(`${kind}, ${when}`, async () => {
        await using running = await start();
        await using holder = await openStore(running.url);
        await using store = await openStore(running.url);
        const name = randomUUID();
        await acquire(holder, name, { ttl: '1h', renew: false });
        const failed = when === 'during an outage' ? failure(name) : undefined;
        if (failed) await Promise.all(running.servers.map((server) => server.kill()));
        const call = acquire(store, name, { waitForStore });
        const rejected = assert.rejects(call, /^StoreError: .*the store has been closed/);
        await failed;
        await store.close();
        await rejected;
      });
    }
  }
});
