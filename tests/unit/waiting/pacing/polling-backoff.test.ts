/** On a store without a queue, a process that has held the lock lets waiting processes go first. */
import assert from 'node:assert/strict';
import { beforeEach, describe, test } from 'node:test';
import { acquire } from '../../../../src/api/acquire.js';
import type { Attempt, LockStore } from '../../../../src/store.js';
import { useFakeClock } from '../../../support/fake-clock.js';
import { ScriptedStore } from '../../../support/scripted-store.js';

const clock = useFakeClock();
const granted: Attempt = { granted: true };
const refused: Attempt = { granted: false };

/** A store whose watch a test controls. */
class WatchedStore extends ScriptedStore {
  wake = () => {};

  async watch(_name: string, wake: () => void): Promise<AsyncDisposable> {
    this.wake = wake;
    return { [Symbol.asyncDispose]: async () => {} };
  }
}

const stores: { [title: string]: () => ScriptedStore } = {
  'a store that is polled': () => new ScriptedStore(),
  'a store that wakes': () => new WatchedStore(),
};

/** Takes and releases the lock. Resolves to the time for which the store was not asked. */
async function takeAgain(store: LockStore): Promise<number> {
  const start = clock.monotonic();
  const lease = await clock.passing(acquire(store, 'import'));
  const waited = clock.monotonic() - start;
  await clock.passing(lease.release());
  return waited;
}

for (const [title, open] of Object.entries(stores)) {
  describe(`fairness without a queue: ${title}`, () => {
    let store: ScriptedStore;
    beforeEach(() => {
      store = open();
    });

    test('a process that was never refused asks at once', async () => {
      for (let round = 0; round < 3; round++) assert.equal(await takeAgain(store), 0);
    });

    test('a process that had to wait lets others go first, until nobody else seems to want the lock', async () => {
      store.answers.acquire = [refused, refused, refused, granted];
      await takeAgain(store);
      const pauses: number[] = [];
      for (let round = 0; round < 12; round++) pauses.push(await takeAgain(store));
      for (const pause of pauses.slice(0, 7)) assert.ok(pause >= 5 && pause <= 60, `${pauses}`);
      for (const pause of pauses.slice(8)) assert.equal(pause, 0, `${pauses}`);
    });

    test('a process keeps letting others go first as long as it is refused now and then', async () => {
      store.answers.acquire = [refused, granted];
      await takeAgain(store);
      for (let round = 0; round < 20; round++) {
        store.answers.acquire = round % 4 ? [granted] : [refused, granted];
        assert.ok((await takeAgain(store)) > 0, `in round ${round}`);
      }
    });

    test('other callers of the same process are served at once, for the length of a turn', async () => {
      store.answers.acquire = [refused, granted];
      const waiting = [1, 2, 3].map(() => acquire(store, 'import'));
      await ((await clock.passing(waiting[0] as Promise<never>)) as AsyncDisposable)[
        Symbol.asyncDispose
      ]();
      const start = clock.monotonic();
      for (const next of waiting.slice(1)) await (await clock.passing(next)).release();
      assert.ok(clock.monotonic() - start < 5);
    });

    test('after the next caller has stopped waiting, other processes go first again', async () => {
      store.answers.acquire = [refused, granted];
      const controller = new AbortController();
      const holder = acquire(store, 'import');
      const next = acquire(store, 'import', { signal: controller.signal }).catch(() => {});
      const released = (await clock.passing(holder)).release();
      controller.abort();
      await clock.passing(Promise.all([released, next]));
      assert.ok((await takeAgain(store)) > 0);
    });

    test('a wait that is shorter than the pause for others still asks the store', async () => {
      store.answers.acquire = [refused, granted];
      await takeAgain(store);
      store.answers.acquire = [refused];
      const error = await clock.passing(acquire(store, 'import', { wait: 4 }).catch((e) => e));
      assert.equal(error.code, 'ERR_DLOCK_TIMEOUT');
    });
  });
}

test('after a process has had the lock, it polls less often than a process that waits', async () => {
  let [holder, soon, later] = [0, 0, 0];
  const changingHands = (): Attempt => ({ granted: false, holder: `${holder++}` });
  // The pauses are random, so only the sum over many waits is reliable.
  for (let round = 0; round < 20; round++) {
    const store = new ScriptedStore();
    store.answers.acquire = [changingHands];
    const controller = new AbortController();
    const first = acquire(store, 'import');
    await clock.advance(2_000);
    store.answers.acquire = [granted];
    await clock.passing((await clock.passing(first)).release());

    store.answers.acquire = [changingHands];
    store.requests.length = 0;
    const again = acquire(store, 'import', { signal: controller.signal }).catch(() => {});
    await clock.advance(1_000);
    soon += store.count('acquire');
    await clock.advance(1_000);
    later += store.count('acquire');
    controller.abort();
    await again;
  }
  later -= soon;
  assert.ok(soon < later, `${soon} in the first seconds, ${later} in the next`);
});
