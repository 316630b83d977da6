/** `locked` runs a body under a lock. `once` runs it only once for each period. */
import assert from 'node:assert/strict';
import { beforeEach, describe, test } from 'node:test';
import { LeaseLostError, type LockStore, locked, once } from '../../../src/index.js';
import { MemoryStore } from '../../../src/stores/memory/index.js';
import { altered, assertFree, assertTaken, isFree, thief } from '../../../src/testing/fixture.js';
import { useFakeClock } from '../../support/fake-clock.js';

const clock = useFakeClock();
const period = '2026-11-24T05';
const done = { ran: false, reason: 'done' };
const held = { ran: false, reason: 'held' };
const ran = (value: unknown) => ({ ran: true, value });

/** Two store objects with the same locks, as two processes have them. */
let store: LockStore;
let other: LockStore;

beforeEach(() => {
  const locks = new MemoryStore();
  [store, other] = [altered(locks, {}), altered(locks, {})];
});

/** The name of the lock that records a period: the second one that `once` requests. */
async function lockOf(period: string): Promise<string> {
  const asked: string[] = [];
  const recording = altered(new MemoryStore(), {
    async acquire(name) {
      asked.push(name);
      return { granted: true };
    },
    extend: async () => true,
    release: async () => true,
  });
  await once(recording, 'import', period, () => {});
  assert.deepEqual(asked.slice(0, 1), ['import']);
  return asked[1] ?? assert.fail('it asked for one lock only');
}

describe('a period', () => {
  test('runs once, and so does the next one', async () => {
    let runs = 0;
    const body = () => ++runs;
    assert.deepEqual(await once(store, 'import', period, body), ran(1));
    assert.deepEqual(await once(other, 'import', period, body), done);
    assert.deepEqual(await once(store, 'import', period, body), done);
    await assertFree(other, 'import');
    assert.deepEqual(await once(other, 'import', '2026-11-24T06', body), ran(2));
    assert.equal(runs, 2);
  });

  test('counts as held while another process runs it; a caller that waits learns that it is finished', async () => {
    let finish = () => {};
    const finished = new Promise<void>((resolve) => {
      finish = resolve;
    });
    const first = once(store, 'import', period, async (lease) => {
      assert.ok(lease.held);
      await assertTaken(other, 'import');
      await assertTaken(other, await lockOf(period));
      await finished;
    });
    await clock.advance(0);
    assert.deepEqual(await once(other, 'import', period, () => 1), held);
    const waiting = once(other, 'import', period, () => 1, { wait: 30_000 });
    finish();
    assert.deepEqual(await clock.passing(first), ran(undefined));
    assert.deepEqual(await clock.passing(waiting), done);
  });

  test('belongs to one lock, and does not block any other lock', async () => {
    const run = (name: string, period: string) =>
      once(store, name, period, () => 1, { retain: '1d' });
    for (const mark of ['@', '"', '","', '\0', ':', '/']) {
      assert.deepEqual(await run(`a${mark}b`, 'c'), ran(1), mark);
      assert.deepEqual(await run('a', `b${mark}c`), ran(1), mark);
      assert.deepEqual(await run(`a${mark}b`, 'c'), done, mark);
      await assertFree(other, `a${mark}b${mark}c`);
      await assertFree(other, `a${mark}b`);
    }
  });
});

describe('a process that runs a period', () => {
  test('leaves it to others if its body fails, and its caller gets the error', async () => {
    const failure = new Error('the body failed');
    const failing = once(store, 'import', period, () => Promise.reject(failure));
    await assert.rejects(failing, (error) => error === failure);
    assert.deepEqual(await once(other, 'import', period, () => 2), ran(2));
  });

  test('leaves it to others if it dies', async () => {
    // A killed process leaves two leases behind. The one for the period expires slightly later than the one for the
    // lock.
    await store.acquire('import', thief, 1_000);
    await store.acquire(await lockOf(period), thief, 1_100);
    const next = once(other, 'import', period, () => 1, { wait: 30_000, ttl: 3_000 });
    assert.deepEqual(await clock.passing(next), ran(1));
  });

  test('leaves it to others if it learns that its lease is lost, and its caller gets an error', async () => {
    const lost = once(store, 'import', period, async (lease) => {
      await other.release('import', lease.token);
      await lease.extend().catch(() => {});
    });
    await assert.rejects(clock.passing(lost), LeaseLostError);
    await clock.eventually('another runs it', async () => {
      return (await once(other, 'import', period, () => 3)).ran;
    });
  });
});

describe('minHold', () => {
  test('keeps the lock after the process has run the period, but not after it found the period finished', async () => {
    // It counts from the grant, not from the beginning of the wait.
    await store.acquire('import', thief, 1_000);
    const waiting = once(store, 'import', period, () => 1, { minHold: 2_000, wait: 30_000 });
    assert.deepEqual(await clock.passing(waiting), ran(1));
    await clock.advance(1_900);
    await assertTaken(other, 'import');
    await clock.advance(100);
    assert.equal(await isFree(other, 'import'), true);
    assert.deepEqual(await once(store, 'import', period, () => 1, { minHold: 60_000 }), done);
    await assertFree(other, 'import');
  });

  test('keeps the lock after a body that failed under `locked`, but not under `once`', async () => {
    const failure = new Error('the body failed');
    const fail = () => Promise.reject(failure);
    const isFailure = (error: unknown) => error === failure;
    await assert.rejects(once(store, 'import', period, fail, { minHold: 60_000 }), isFailure);
    await assertFree(other, 'import');
    await assert.rejects(locked(store, 'import', fail, { minHold: 60_000 }), isFailure);
    await assertTaken(other, 'import');
  });

  test('with a limit, lets no more bodies begin within that time than the limit', async () => {
    const starts: number[] = [];
    const start = async (index: number) => {
      const options = { limit: 2, minHold: 1_000, wait: 30_000 };
      await locked(
        index % 2 ? store : other,
        'import',
        () => starts.push(clock.monotonic()),
        options,
      );
    };
    await clock.passing(Promise.all([0, 1, 2, 3].map(start)));
    const [first = 0, , third = 0, fourth = 0] = starts;
    assert.ok(third - first >= 1_000 && fourth - first >= 1_000, `${starts}`);
  });
});

describe('locked', () => {
  test('runs its body under the lock, or reports that it did not', async () => {
    const outcome = await locked(store, 'import', async (lease) => {
      assert.ok(lease.held);
      assert.deepEqual(await locked(other, 'import', () => 1), held);
      return 42;
    });
    assert.deepEqual(outcome, ran(42));
    await assertFree(other, 'import');
  });

  test('waits if it should, and reports a wait that timed out', async () => {
    await other.acquire('import', thief, 60_000);
    const vain = locked(store, 'import', () => 1, { wait: 1_000 });
    assert.deepEqual(await clock.passing(vain), held);
    const waiting = locked(store, 'import', (lease) => lease.held, { wait: 30_000 });
    await clock.advance(1_000);
    await other.release('import', thief);
    assert.deepEqual(await clock.passing(waiting), ran(true));
  });

  test('rejects if the lease was lost while the body ran, and leaves no lock behind', async () => {
    const outcome = locked(store, 'import', async (lease) => {
      await other.release('import', lease.token);
      return 'done';
    });
    await assert.rejects(clock.passing(outcome), LeaseLostError);
    await clock.eventually('the lock is free', () => isFree(store, 'import'));
  });
});
