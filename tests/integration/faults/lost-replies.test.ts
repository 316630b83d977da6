/**
 * Requests and answers that are lost, late or delayed: the result is a lease or a free lock, and no other holder
 * suffers.
 */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { acquire, type Lease, type LockStore, StoreError, tryAcquire } from 'dlock-js';
import { assertTaken, eventually, takeWhenFree, thief } from '../../../src/testing/fixture.js';
import { type ProxiedClient, proxiedClients, setTheScene } from './proxied-clients.js';

for (const kind of proxiedClients) {
  describe(`${kind.name}: lost and late messages`, { concurrency: true }, () => testLosses(kind));
}

function testLosses(kind: ProxiedClient): void {
  const { protocol, step, queuesOffline, open } = kind;
  const scene = setTheScene(kind);
  const { canShare, canCount } = kind.store;
  const limits = canShare ? [1, canCount ? 3 : Infinity] : [1];

  /** Asserts that the lock can be taken long before the ttl of an hour has passed. */
  const hour = 3_600_000;
  const assertComesFree = async (lock: string) => {
    const next = await takeWhenFree(scene.direct, lock, thief);
    assert.equal(await scene.direct.release(lock, next), true);
  };
  /** Asserts that the result is a lease that excludes others until its release, or a free lock. */
  const assertLeaseOrNothing = async (lock: string, attempt: Promise<Lease | null>) => {
    const lease = await attempt.catch((error: unknown) => {
      assert.ok(error instanceof StoreError, String(error));
      return undefined;
    });
    assert.notEqual(lease, null, 'nobody else holds the lock');
    if (lease) {
      assert.equal(lease.held, true);
      await assertTaken(scene.direct, lock);
      await lease.release().catch((error) => assert.ok(error instanceof StoreError));
    }
    await assertComesFree(lock);
    return lease;
  };

  for (const [what, fault] of [
    ['whose reply is lost', 'dropReply'],
    ['that is lost', 'cutBefore'],
  ] as const) {
    for (const limit of limits) {
      test(`an acquire of ${limit} ${what} still gets a lease`, async () => {
        await using proxy = await scene.startProxy();
        await using mine = await open(proxy.ports, { ttl: hour });
        const lock = `once ${what} ${limit}`;
        const struck = proxy[fault](protocol.acquire);
        const lease = await assertLeaseOrNothing(lock, tryAcquire(mine.store, lock, { limit }));
        await struck;
        assert.ok(lease, 'the repeated request finds the token');
        assert.ok(proxy.count(protocol.acquire) >= 2);
      });

      test(`an acquire of ${limit} ${what}, with its repetition as well, leaves no lock behind`, async () => {
        await using proxy = await scene.startProxy();
        await using mine = await open(proxy.ports, { ttl: hour });
        const lock = `twice ${what} ${limit}`;
        const struck = [proxy[fault](protocol.acquire), proxy[fault](protocol.acquire)];
        await assertLeaseOrNothing(lock, tryAcquire(mine.store, lock, { limit }));
        await Promise.all(struck);
      });
    }

    test(`a release ${what} does not free the lock of the next holder`, async () => {
      await using proxy = await scene.startProxy();
      await using mine = await open(proxy.ports, { ttl: hour });
      const lock = `release ${what}`;
      const lease = await tryAcquire(mine.store, lock);
      const struck = proxy[fault](protocol.release);
      await lease?.release().catch((error) => assert.ok(error instanceof StoreError));
      await struck;
      const next = await takeWhenFree(scene.direct, lock, thief);
      await assertStaysHeld(scene.direct, lock, 500);
      assert.equal(await scene.direct.release(lock, next), true);
    });

    test(`an extension ${what} does not end the lease, which is renewed`, async () => {
      await using proxy = await scene.startProxy();
      await using mine = await open(proxy.ports, { ttl: 9_000 });
      const lock = `extension ${what}`;
      const lease = await tryAcquire(mine.store, lock);
      assert.ok(lease);
      const struck = proxy[fault](protocol.extend);
      await struck;
      const left = lease.remaining;
      await eventually('the lease is renewed', () => lease.remaining > left);
      await assertTaken(scene.direct, lock);
      assert.equal(await lease.release(), true);
    });
  }

  test('a lost acquire is released once an unreachable server is back', async () => {
    await using proxy = await scene.startProxy();
    await using mine = await open(proxy.ports, { ttl: hour, timeout: 500 });
    const holding = proxy.holdReply(protocol.acquire);
    // After a stall, the attempt could otherwise time out and be released before the server is unreachable.
    const release = mine.store.release.bind(mine.store);
    mine.store.release = (...request) => holding.then(() => release(...request));
    const failed = assert.rejects(tryAcquire(mine.store, 'out of reach'), StoreError);
    await holding;
    proxy.refuse();
    await failed;
    await assertTaken(scene.direct, 'out of reach');
    proxy.accept();
    await assertComesFree('out of reach');
  });

  test('an acquire that the client sends only after it has connected again is released', async () => {
    await using proxy = await scene.startProxy();
    await using mine = await open(proxy.ports, { ttl: hour, timeout: 2_000 });
    proxy.refuse();
    // Requests that failed with a connection, or with an attempt to connect, are no longer queued by the client.
    await eventually('the client queues an acquire', async () => {
      const error: unknown = await tryAcquire(mine.store, 'offline').catch((error) => error);
      assert.ok(error instanceof StoreError, String(error));
      return !queuesOffline || /no answer within/.test(error.message);
    });
    const before = proxy.count(protocol.acquire);
    proxy.accept();
    if (queuesOffline) {
      await eventually('the request is sent', () => proxy.count(protocol.acquire) > before);
    }
    await assertComesFree('offline');
  });

  test('an acquire that arrives after its timeout, through a frozen network, is released', async () => {
    await using proxy = await scene.startProxy();
    await using mine = await open(proxy.ports, { ttl: hour, timeout: 500 });
    const holding = proxy.hold(protocol.acquire);
    const failed = assert.rejects(tryAcquire(mine.store, 'frozen'), /no answer within/);
    const held = await holding;
    await failed;
    const answering = proxy.holdReply(protocol.acquire);
    held.letGo();
    (await answering).letGo();
    await assertComesFree('frozen');
  });

  test('a wait that times out while the lock changes hands leaves a lease or a free lock', async () => {
    await using proxy = await scene.startProxy();
    await using mine = await open(proxy.ports, { ttl: hour });
    proxy.delay('replies', 20);
    for (const ms of range(420, 560, 20)) {
      const lock = `wait, freed after ${ms}`;
      assert.equal((await scene.direct.acquire(lock, thief, hour)).granted, true);
      const freed = delay(ms).then(() => scene.direct.release(lock, thief));
      const lease = await acquire(mine.store, lock, { wait: 500 }).catch((error) => {
        // A request that is pending when the time is up may be the only one.
        assert.ok(['ERR_DLOCK_TIMEOUT', 'ERR_DLOCK_STORE'].includes(error.code), String(error));
      });
      if (lease) assert.equal(await lease.release(), true);
      assert.equal(await freed, true, 'the waiting caller has not disturbed the holder');
      await assertComesFree(lock);
    }
  });

  for (const operation of ['release', 'extend'] as const) {
    test(`a delayed ${operation} of the last holder does not affect the next one`, async () => {
      await using proxy = await scene.startProxy();
      await using mine = await open(proxy.ports, { ttl: hour, timeout: 20_000 });
      const lock = `old ${operation}`;
      const lease = await tryAcquire(mine.store, lock, { renew: false });
      assert.ok(lease);
      const holding = proxy.hold(protocol[operation]);
      const outcome =
        operation === 'release' ? lease.release() : mine.store.releaseAfter?.(lock, lease.token, 1);
      const held = await holding;
      await scene.direct.release(lock, lease.token);
      const next = await takeWhenFree(scene.direct, lock, thief);
      // Long enough to notice if the old request had shortened it.
      assert.equal(await scene.direct.extend(lock, next, hour), true);
      held.letGo();
      assert.equal(await outcome, false);
      await assertStaysHeld(scene.direct, lock, 100 + 3 * step);
      assert.equal(await scene.direct.release(lock, next), true);
    });
  }

  // The client takes no part in the remaining rules, so one client of each store is enough.
  if (['ioredis', 'valkey-glide'].includes(kind.name)) return;

  test('a grant that arrives after its own deadline is an error, and the lock is released', async () => {
    await using proxy = await scene.startProxy();
    await using mine = await open(proxy.ports, { timeout: 10_000 });
    const holding = proxy.holdReply(protocol.acquire);
    const attempt = tryAcquire(mine.store, 'late', { ttl: 200 });
    const held = await holding;
    await delay(250);
    held.letGo();
    await assert.rejects(attempt, /only after its ttl/);
    await assertComesFree('late');
  });

  test('a timeout at the same time as the grant leaves a lease or a free lock', async () => {
    await using proxy = await scene.startProxy();
    await using mine = await open(proxy.ports, { ttl: hour, timeout: 500 });
    // The delay grows in small steps, from answers that surely arrive in time to answers that surely do not.
    for (const ms of [0, ...range(488, 506, 3), 800]) {
      const lock = `time-out at ${ms}`;
      proxy.delay('replies', ms);
      const attempt = tryAcquire(mine.store, lock);
      // Releases must not be late as well. They would time out, which is another test.
      void attempt.finally(() => proxy.delay('replies', 0)).catch(() => {});
      await assertLeaseOrNothing(lock, attempt);
    }
  });

  test('an abort at the same time as the grant leaves a lease or a free lock', async () => {
    await using proxy = await scene.startProxy();
    await using mine = await open(proxy.ports, { ttl: hour });
    proxy.delay('replies', 30);
    for (const ms of [0, 10, 20, ...range(26, 42, 2), 60, 500]) {
      const lock = `abort after ${ms}`;
      const signal = AbortSignal.timeout(ms);
      const lease = await tryAcquire(mine.store, lock, { signal }).catch((error) => {
        assert.equal(error, signal.reason);
      });
      assert.notEqual(lease, null);
      if (lease) assert.equal(await lease.release(), true);
      await assertComesFree(lock);
    }
  });
}

/** Asserts that the other client holds the lock for this time. */
async function assertStaysHeld(store: LockStore, lock: string, ms: number): Promise<void> {
  const end = performance.now() + ms;
  while (performance.now() < end) {
    await assertTaken(store, lock);
    await delay(20);
  }
}

function range(from: number, to: number, step: number): number[] {
  return Array.from({ length: (to - from) / step }, (_, index) => from + index * step);
}
