/** The cases in which two versions of Dlock use the same locks. */
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { test } from 'node:test';
import type * as today from 'dlock-js';
import { altered, eventually } from '../../../src/testing/fixture.js';
import { repeatIfLate, Validity } from '../../../src/testing/timing.js';

/** The cases leave out what a store does not offer. */
type Abilities = Readonly<Record<'hasFences' | 'canShare' | 'canCount' | 'keepsOrder', boolean>>;

/** In each case, version `one` acts first. `open` creates a new store object of the given version. */
export function testTwoVersions<Version extends typeof today>(
  { hasFences, canShare, canCount, keepsOrder }: Abilities,
  [one, two]: readonly [Version, Version],
  open: (version: Version) => today.LockStore | Promise<today.LockStore>,
): void {
  const id = randomUUID();
  const name = (what: string) => `${what} ${id}`;

  test('a lock that one version holds is refused to the other, and its fence grows', async () => {
    const [first, second] = [await open(one), await open(two)];
    const lease = await one.tryAcquire(first, name('hold'));
    assert.ok(lease);
    assert.equal(await two.tryAcquire(second, name('hold')), null);
    await lease.extend();
    assert.equal(await lease.release(), true);
    const next = await two.tryAcquire(second, name('hold'));
    if (hasFences) assert.ok(Number(next?.fence) > Number(lease.fence));
    assert.equal(await next?.release(), true);
  });

  async function assertServedInOrder(): Promise<void> {
    const lock = randomUUID();
    const holder = await one.acquire(await open(one), lock);
    const served: number[] = [];
    const turns: Promise<void>[] = [];
    for (const [index, version] of [two, one, two].entries()) {
      let hasPlace = false;
      // Each call has a store of its own, and with it a queue, as in another process.
      const store = await open(version);
      const line = altered(store, {
        async acquire(...request) {
          const attempt = await store.acquire(...request);
          hasPlace ||= !attempt.granted && attempt.placeFor !== undefined;
          return attempt;
        },
      });
      const waiting = version.acquire(line, lock, { wait: 30_000 });
      turns.push(
        waiting.then(async (lease) => {
          served.push(index);
          await lease.release();
        }),
      );
      await eventually('it has its place', () => hasPlace);
    }
    const reservation = new Validity(1_000);
    await holder.release();
    await Promise.all(turns);
    reservation.expect(served, [0, 1, 2]);
  }

  test('waiting processes are served in order, whatever their version', {
    skip: !keepsOrder && 'the store keeps no order',
  }, async (t) => {
    // If the machine stalls for a second, a waiting process misses its reservation, and the order proves nothing.
    await repeatIfLate(assertServedInOrder, (error) => t.diagnostic(error.message));
  });

  test('a lease can be handed over to the other version', async () => {
    const [first, second] = [await open(one), await open(two)];
    const lease = await one.acquire(first, name('hand over'));
    const ticket = JSON.parse(JSON.stringify(lease.handOver()));
    const adopted = await two.adopt(second, ticket);
    assert.equal(adopted?.fence, lease.fence);
    assert.equal(await one.tryAcquire(first, name('hand over')), null);
    assert.equal(await adopted?.release(), true);
  });

  test('a period that one version has finished is finished for the other', async () => {
    const [first, second] = [await open(one), await open(two)];
    const run = (version: Version, store: today.LockStore) =>
      version.once(store, name('once'), '2026-11-24T05', () => 1);
    assert.deepEqual(await run(one, first), { ran: true, value: 1 });
    assert.deepEqual(await run(two, second), { ran: false, reason: 'done' });
  });

  test('both versions share a lock', {
    skip: !canShare && 'the store cannot share locks',
  }, async () => {
    const [first, second] = [await open(one), await open(two)];
    const limit = canCount ? 2 : Infinity;
    const leases = [
      await one.acquire(first, name('share'), { limit }),
      await two.acquire(second, name('share'), { limit }),
    ];
    if (canCount) assert.equal(await one.tryAcquire(first, name('share'), { limit }), null);
    assert.equal(await two.tryAcquire(second, name('share')), null);
    for (const lease of leases) assert.equal(await lease.release(), true);
    await eventually('nobody holds it', async () => {
      const lease = await two.tryAcquire(second, name('share'));
      return (await lease?.release()) === true;
    });
  });
}
