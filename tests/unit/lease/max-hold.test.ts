/** `maxHold` ends a lease in time, even if its body hangs. Then others can take the lock. */
import assert from 'node:assert/strict';
import { beforeEach, describe, test } from 'node:test';
import {
  acquire,
  acquireAll,
  adopt,
  type Lease,
  LeaseLostError,
  type LeaseOptions,
  type LockStore,
  lead,
  locked,
  once,
  subscribe,
  tryAcquire,
} from '../../../src/index.js';
import { MemoryStore } from '../../../src/stores/memory/index.js';
import { altered, assertFree, assertTaken } from '../../../src/testing/fixture.js';
import { useFakeClock } from '../../support/fake-clock.js';
import { cut, ScriptedStore } from '../../support/scripted-store.js';

const clock = useFakeClock();
const maxHold = 100_000;
/** How much earlier a lease of 30 s ends than its lock expires in the store, since clocks differ. */
const margin = 302;

/** Two store objects with the same locks, as two processes have them. */
let store: LockStore;
let other: LockStore;

beforeEach(() => {
  const locks = new MemoryStore();
  [store, other] = [altered(locks, {}), altered(locks, {})];
});

/** Asserts that the lease is lost shortly before that time, and that the lock is free afterwards. */
async function assertEndsIn(ms: number, { signal }: Lease, name = 'import'): Promise<void> {
  await clock.advance(ms - margin - 1);
  assert.equal(signal.aborted, false);
  await clock.advance(margin);
  assert.equal(signal.aborted, true);
  assert.ok(signal.reason instanceof LeaseLostError);
  assert.equal(signal.reason.reason, 'max-hold');
  await clock.advance(1);
  await assertFree(other, name);
}

async function take(options?: LeaseOptions): Promise<Lease> {
  const lease = await tryAcquire(store, 'import', { maxHold, ...options });
  return lease ?? assert.fail('it is held');
}

describe('a lease with maxHold', () => {
  test('ends then, not a ttl later, and the loss has the reason', async () => {
    const lease = await take();
    await assertEndsIn(maxHold, lease);
    assert.equal(
      lease.signal.reason.message,
      'The lease on lock "import" is lost: it was held for its maxHold of 100000 milliseconds',
    );
    assert.throws(() => lease.assertHeld(), lease.signal.reason);
    await assert.rejects(lease.extend(), lease.signal.reason);
    assert.equal(await lease.release(), false);
    await clock.advance(2_000);
    assert.equal(clock.timers.size, 0);
  });

  test('ends then even if the ttl is longer', async () => {
    await assertEndsIn(10_000, await take({ maxHold: 10_000 }));
  });

  test('cannot be extended beyond that', async () => {
    const lease = await take();
    await clock.advance(60_000);
    await lease.extend(3_600_000);
    assert.ok(lease.remaining <= 40_000, `${lease.remaining}`);
    await clock.advance(39_500);
    assert.equal(lease.held, true);
    await clock.advance(500);
    assert.equal(lease.held, false);
    await assertFree(other, 'import');
  });

  test('frees the lock in time even if the whole process hangs', async () => {
    const lease = await take();
    await clock.advance(maxHold - 25_000);
    await lease.extend();
    clock.block(24_000);
    await assertTaken(other, 'import');
    clock.block(1_000);
    await assertFree(other, 'import');
    assert.equal(lease.held, false);
  });

  test('frees the lock in time even if the store keeps locks for longer than requested', async () => {
    store = altered(store, {
      acquire: (name, token, ttl, ...rest) => other.acquire(name, token, ttl + 3_000, ...rest),
      extend: (name, token, ttl, ...rest) => other.extend(name, token, ttl + 3_000, ...rest),
    });
    await assertEndsIn(maxHold, await take());
  });

  test('leaves the lock to the next caller of the same process', async () => {
    const lease = await take();
    const next = acquire(store, 'import');
    await clock.advance(maxHold - 1_000);
    assert.equal(lease.held, true);
    await clock.advance(1_100);
    assert.equal(lease.held, false);
    assert.equal((await next).held, true);
  });

  test('is renewed no more often than others', async () => {
    const scripted = new ScriptedStore();
    await tryAcquire(scripted, 'import', { maxHold });
    await clock.advance(maxHold);
    const renewals = scripted.count('extend');
    assert.ok(renewals >= 9 && renewals <= 12, `${renewals}`);
    assert.equal(scripted.count('release'), 1);
  });

  test('has another reason if it is lost earlier', async () => {
    const scripted = new ScriptedStore();
    const reasons: unknown[] = [];
    const unsubscribe = subscribe('lost', ({ error }) => reasons.push(error.reason));
    await tryAcquire(scripted, 'import', { maxHold });
    await clock.advance(maxHold);
    scripted.answers.extend = [cut];
    await tryAcquire(scripted, 'import', { maxHold });
    await clock.advance(maxHold);
    scripted.answers.extend = [false];
    await tryAcquire(scripted, 'import', { maxHold });
    await clock.advance(maxHold);
    unsubscribe();
    assert.deepEqual(reasons, ['max-hold', 'expired', 'not-ours']);
  });

  test('has another reason if it expires after a failed extension to a longer ttl', async () => {
    const down = altered(store, { extend: () => Promise.reject(new Error('the store is down')) });
    const lease = await acquire(down, 'import', { ttl: 1_000, maxHold: 1_500, renew: false });
    await assert.rejects(clock.passing(lease.extend(60_000)));
    await clock.advance(1_000);
    assert.equal(lease.signal.reason.reason, 'expired');
  });

  test('can be released earlier, and the lock is then free', async () => {
    const lease = await take({ minHold: 50_000, maxHold: 50_000 });
    await clock.advance(10_000);
    assert.equal(await lease.release(), true);
    await clock.advance(39_000);
    await assertTaken(other, 'import');
    await clock.advance(1_001);
    await assertFree(other, 'import');
  });
});

describe('maxHold of several locks', () => {
  test('counts from when all of them are taken', async () => {
    const first = await tryAcquire(other, 'b');
    const taking = acquireAll(store, ['a', 'b'], { maxHold });
    await clock.advance(2 * maxHold);
    await first?.release();
    const leases = await clock.passing(taking);
    assert.equal(leases.held, true);
    await assertEndsIn(maxHold, leases.of('a'), 'a');
    await assertFree(other, 'b');
  });

  test('of `once` also frees the period, so that another process runs it', async () => {
    const hung = once(store, 'import', '2026-11-24T05', () => new Promise(() => {}), { maxHold });
    hung.catch(() => {});
    await clock.advance(maxHold - 1_000);
    const held = await once(other, 'import', '2026-11-24T05', () => 1);
    assert.deepEqual(held, { ran: false, reason: 'held' });
    await clock.advance(1_000);
    const outcome = await clock.passing(once(other, 'import', '2026-11-24T05', () => 1));
    assert.deepEqual(outcome, { ran: true, value: 1 });
  });
});

test('locked rejects if its body ends after maxHold', async () => {
  const late = () => new Promise<void>((resolve) => clock.setTimer(resolve, maxHold + 5_000));
  const outcome = locked(store, 'import', late, { maxHold });
  await assert.rejects(clock.passing(outcome), { reason: 'max-hold', lock: 'import' });
});

test('lead starts its body again only when the previous run has ended', async () => {
  const terms: { lease: Lease; end: () => void }[] = [];
  const leading = lead(
    store,
    'import',
    (lease) => new Promise<void>((end) => terms.push({ lease, end })),
    { maxHold },
  );
  await clock.advance(3 * maxHold);
  assert.equal(terms.length, 1);
  await assertFree(other, 'import');
  terms[0]?.end();
  await clock.advance(1_000);
  assert.equal(terms.length, 2);
  assert.equal(terms[1]?.lease.held, true);
  terms[1]?.end();
  await clock.passing(leading);
});

test('after a handover, maxHold starts again, with the value of the process that adopts the lease', async () => {
  const lease = await take();
  await clock.advance(80_000);
  const ticket = lease.handOver();
  assert.ok(ticket.ttl <= 20_000, 'not beyond the maxHold of the first');
  const adopted = await adopt(other, ticket);
  await clock.advance(10 * maxHold);
  assert.equal(adopted?.held, true);
  const again = await adopt(store, adopted.handOver(), { maxHold });
  await clock.advance(maxHold - 1_000);
  assert.equal(again?.held, true);
  await clock.advance(1_000);
  assert.equal(again.held, false);
});

test('an invalid maxHold is rejected before any request, with a hint at valid values', async () => {
  const scripted = new ScriptedStore();
  const asked = (options: object) => tryAcquire(scripted, 'import', options);
  for (const value of [0, -1, 1.5, NaN]) {
    await assert.rejects(asked({ maxHold: value }), RangeError, `${value}`);
  }
  await assert.rejects(asked({ maxHold: 'long' }), TypeError);
  await assert.rejects(asked({ maxHold: 5_000, minHold: 60_000 }), {
    name: 'RangeError',
    message: 'maxHold of lock "import" must be at least the minHold of 60000 ms, not 5000',
  });
  assert.deepEqual(scripted.requests, []);
  assert.ok(await asked({ maxHold: Infinity }));
});
