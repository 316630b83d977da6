/** Stores that have been in use for long, with a new name for each lock. */
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { type TestContext, test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { type LockStore, locked, settled, tryAcquire } from 'dlock-js';
import { openStore } from 'dlock-js/open';
import { clock, useClock } from '../../../../src/base/time/clock.js';
import { sweep } from '../../../../src/stores/file/sweep.js';
import { eventually } from '../../../../src/testing/fixture.js';
import { type AgedStore, agedDirectory, agedTables } from '../../../support/aged-stores.js';
import { dlock } from '../../../support/command.js';
import { loadLastRelease, whyNotReleased } from '../../../support/released.js';

const released = await loadLastRelease();

const cycle = (store: LockStore) => locked(store, randomUUID(), () => {});
const expire = (store: LockStore) => store.acquire(randomUUID(), 'token', 1);

/** Compares the work of `start` with `names` young locks, and with ten times as many. */
async function assertSameWork(
  t: TestContext,
  aged: AgedStore,
  names: number,
  start: () => Promise<unknown>,
) {
  const starts = 5;
  const workAfter = async (more: number) => {
    await aged.fill('young', more);
    const before = await aged.work();
    for (let count = 0; count < starts; count++) await start();
    return ((await aged.work()) - before) / starts;
  };
  const [small, large] = [await workAfter(names), await workAfter(9 * names)];
  t.diagnostic(`${small} reads with ${names} names, ${large} with ${10 * names}`);
  assert.ok(small > 500, 'the sweep has been counted');
  assert.ok(large < 1.5 * small && large < 10_000);
}

/** Each takes so many new names. A store object stands for a process. */
const fleets: Record<string, (create: () => LockStore) => (names: number) => Promise<void>> = {
  'one lasting process': (create) => lasting(create, 1, cycle),
  'a hundred lasting processes': (create) => lasting(create, 100, cycle),
  'one lasting process whose locks expire': (create) => lasting(create, 1, expire),
  'short-lived processes': (create) => async (names) => {
    for (let done = 0; done < names; done += 50) {
      const store = create();
      await Promise.all(Array.from({ length: 50 }, () => cycle(store)));
      await settled(store);
    }
  },
  'short-lived processes whose only lock expires': (create) => async (names) => {
    for (let done = 0; done < names; done++) await expire(create());
  },
};

function lasting(
  create: () => LockStore,
  length: number,
  use: (store: LockStore) => Promise<unknown>,
) {
  const stores = Array.from({ length }, () => create());
  return async (names: number) => {
    for (let done = 0; done < names; done++) await use(stores[done % length] as LockStore);
  };
}

for (const [kind, open] of Object.entries(agedTables)) {
  test(`${kind}: the work of a start does not grow with the table`, async (t) => {
    await using table = await open();
    await assertSameWork(t, table, 30_000, async () => {
      await using store = await openStore(table.url);
      await cycle(store);
    });
  });

  for (const [fleet, start] of Object.entries(fleets)) {
    test(`${kind}: with ${fleet}, the table has at most a tenth more rows than a day's names`, async (t) => {
      const [stepsInDay, names] = [144, 250];
      await using table = await open();
      await table.fill('young', stepsInDay * names);
      const take = start(table.create);
      const real = clock;
      let [step, most] = [0, 0];
      useClock({ ...real, monotonic: () => real.monotonic() + step * 600_000 });
      t.after(() => useClock());
      // Without sweeps, the table would grow by a quarter.
      for (; step < stepsInDay / 4; step++) {
        await table.age(names);
        most = Math.max(most, await table.count('stale'));
        await take(names);
      }
      const excess = most / (stepsInDay * names);
      t.diagnostic(`at most ${(100 * excess).toFixed(1)} % more rows`);
      assert.ok(excess <= 0.1);
      assert.equal(await table.count('young'), stepsInDay * names);
    });
  }

  const skip = !released && whyNotReleased;
  test(`${kind}: the last release and today's code sweep one table, and exclude each other meanwhile`, {
    skip,
  }, async () => {
    assert.ok(released);
    await using table = await open();
    await table.fill('young', 30_000);
    await table.fill('stale', 30_000);
    const [old, current] = [table.create(released), table.create()];
    await locked(current, 'import', () => {});
    await eventually(
      'the new sweep is under way',
      async () => (await table.count('stale')) < 30_000,
    );
    const tries = [() => released.tryAcquire(old, 'import'), () => tryAcquire(current, 'import')];
    let fence = 0;
    // A sweep ends once its samples have few stale rows, so some may stay.
    await eventually('nine in ten stale rows are gone', async () => {
      const [first, second] = tries.reverse();
      await using lease = await first?.();
      assert.ok(lease?.fence && lease.fence > fence);
      fence = lease.fence;
      assert.equal(await second?.(), null);
      return (await table.count('stale')) < 3_000;
    });
    await Promise.all([released.settled(old), settled(current)]);
    assert.equal(await table.count('young'), 30_001);
  });
}

test('files: apart from the listing, the work of a start does not grow with the directory', async (t) => {
  await using directory = await agedDirectory();
  // The pauses of a sweep do not keep the process alive.
  const alive = setInterval(() => {}, 60_000);
  t.after(() => clearInterval(alive));
  await assertSameWork(t, directory, 2_000, () => sweep(fileURLToPath(directory.url)));
});

test('files: among 20,000 names, short commands delete more locks than they add', async () => {
  await using directory = await agedDirectory();
  await directory.fill('young', 18_000);
  await directory.fill('stale', 2_000);
  for (let order = 0; order < 10; order++) {
    const { exitCode } = await dlock([`order-${order}`, '--', 'true'], { store: directory.url });
    assert.equal(exitCode, 0);
  }
  assert.ok((await directory.count('stale')) < 1_990);
  assert.equal(await directory.count('young'), 18_000);
});
