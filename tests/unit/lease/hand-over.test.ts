/** Handing a lease over to another process, and releasing a lease while a renewal is in flight. */
import assert from 'node:assert/strict';
import { beforeEach, describe, test } from 'node:test';
import { pause } from '../../../src/base/time/clock.js';
import {
  acquire,
  acquireAll,
  adopt,
  LeaseLostError,
  type LockStore,
  tryAcquire,
} from '../../../src/index.js';
import { MemoryStore } from '../../../src/stores/memory/index.js';
import { altered, assertFree, assertTaken, thief } from '../../../src/testing/fixture.js';
import { useFakeClock } from '../../support/fake-clock.js';

const clock = useFakeClock();

/** Two store objects with the same locks, as two processes have them. */
let store: LockStore;
let other: LockStore;

beforeEach(() => {
  const locks = new MemoryStore();
  [store, other] = [altered(locks, {}), altered(locks, {})];
});

/** Serializes a ticket, as on its way to another process. */
const sent = <T>(ticket: T): T => JSON.parse(JSON.stringify(ticket));

describe('a lease that is handed over', () => {
  test('keeps its token and its fence', async () => {
    const first = await tryAcquire(store, 'import', { ttl: 20_000 });
    assert.ok(first);
    const ticket = sent(first.handOver());
    assert.equal(first.held, false);
    assert.equal(await first.release(), true, 'it was ours when it was handed over');
    await first[Symbol.asyncDispose]();
    assert.throws(() => first.handOver(), LeaseLostError);
    await assertTaken(other, 'import');

    const second = await adopt(other, ticket);
    assert.ok(second?.held);
    assert.equal(second.token, first.token);
    assert.equal(second.fence, first.fence);
    assert.equal(await second.release(), true);
    await assertFree(store, 'import');
    assert.equal(await adopt(store, ticket), null, 'the ticket of a released lease');
  });

  test('keeps its limit', async () => {
    const beside = await acquire(store, 'import', { limit: Infinity });
    const lease = await acquire(store, 'import', { limit: Infinity });
    const ticket = sent(lease.handOver());
    const adopted = await adopt(other, ticket);
    assert.ok(adopted?.held);
    assert.equal(sent(adopted.handOver()).limit, null);
    const again = await adopt(store, ticket);
    assert.equal(await again?.release(), true);
    await assertTaken(store, 'import');
    assert.equal(await beside.release(), true);
    await assertFree(store, 'import');
  });

  test('can be adopted after many failed attempts', async () => {
    const first = await acquire(store, 'import');
    const ticket = sent(first.handOver());
    const down = altered(other, { extend: () => Promise.reject(new Error('the store is down')) });
    // The work must not double with each attempt.
    for (let attempt = 0; attempt < 30; attempt++) await assert.rejects(adopt(down, ticket));
    const adopted = await adopt(other, ticket);
    assert.equal(await adopted?.release(), true);
  });

  test('serves a waiting caller of the first process once it is released', async () => {
    const first = await acquire(store, 'import');
    const waiting = acquire(store, 'import');
    const second = await adopt(other, first.handOver());
    assert.equal(await second?.release(), true);
    assert.equal(await (await clock.passing(waiting)).release(), true);
  });

  test('cannot be adopted by a wrong ticket, which frees nothing', async () => {
    const lease = await tryAcquire(store, 'import');
    assert.ok(lease);
    const wrong = { name: 'import', token: thief, ttl: 20_000 };
    assert.equal(await adopt(other, wrong), null);
    await assertTaken(other, 'import');
    assert.equal(await lease.release(), true);
    assert.equal(await adopt(other, wrong), null);
    await assertFree(other, 'import');
    for (const ticket of [null, {}, { ...wrong, token: '../x' }, { ...wrong, fence: 'x' }]) {
      await assert.rejects(adopt(other, ticket as never), TypeError);
    }
    await assert.rejects(adopt(other, { ...wrong, ttl: 0 }), RangeError);
  });
});

describe('the JSON of a lease, and of several', () => {
  test('has what the console shows, and no token', async () => {
    await using leases = await acquireAll(store, ['a', 'b']);
    const [a, b] = [...leases].map(({ name, fence }) => ({
      name,
      state: 'held',
      remaining: 29_698,
      fence,
    }));
    assert.deepEqual(sent({ lease: leases.of('a'), leases }), { lease: a, leases: [a, b] });
  });

  test('is refused by adopt, which points to handOver', async () => {
    await using leases = await acquireAll(store, ['a', 'b']);
    for (const json of sent([leases.of('a'), leases])) {
      await assert.rejects(adopt(other, json as never), /^TypeError: .*lease\.handOver\(\)/);
    }
  });
});

describe('while a renewal is in flight', () => {
  /** A store whose extensions take a second. */
  const slow = () =>
    altered(store, {
      async extend(...request) {
        await pause(1_000);
        return store.extend(...request);
      },
    });

  test('a release frees the lock, which the renewal does not take again, and reports no loss', async () => {
    const lease = await tryAcquire(slow(), 'import', { ttl: 30_000 });
    assert.ok(lease);
    const { signal } = lease;
    await clock.advance(10_500);
    assert.equal(await clock.passing(lease.release()), true);
    await assertFree(other, 'import');
    await clock.advance(5_000);
    assert.equal(signal.aborted, false);
    await assertFree(other, 'import');
  });

  test('a release with `after` frees the lock in time', async () => {
    const lease = await tryAcquire(slow(), 'import', { ttl: 30_000 });
    assert.ok(lease);
    const extending = lease.extend().catch((error) => error);
    assert.equal(await clock.passing(lease.release({ after: 2_000 })), true);
    await clock.passing(extending);
    await clock.advance(5_000);
    await assertFree(other, 'import');
  });
});

for (const which of ['other tickets', 'the same ticket']) {
  test(`an adoption does not check the time of each earlier adoption of ${which}`, async (t) => {
    let lease = await acquire(store, 'first');
    for (let index = 0; index < 500; index++) {
      if (which === 'other tickets') lease = await acquire(store, `${index}`);
      lease = (await adopt(other, lease.handOver())) ?? assert.fail('not adopted');
    }
    const readings = t.mock.method(clock, 'monotonic').mock;
    assert.ok(await adopt(store, lease.handOver()));
    assert.ok(readings.callCount() < 100, `${readings.callCount()} readings of the clock`);
  });
}
