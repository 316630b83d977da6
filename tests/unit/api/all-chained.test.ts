/** On a store that chains attempts, `acquireAll` and `tryAcquireAll` send them all at once. */
import assert from 'node:assert/strict';
import { beforeEach, describe, test } from 'node:test';
import { acquire, tryAcquire } from '../../../src/api/acquire.js';
import { acquireAll, tryAcquireAll } from '../../../src/api/all/index.js';
import { settled } from '../../../src/api/settled.js';
import { subscribe } from '../../../src/base/events.js';
import { pause } from '../../../src/base/time/clock.js';
import { MemoryStore } from '../../../src/stores/memory/index.js';
import { thief } from '../../../src/testing/fixture.js';
import { answeredAfter, PipeliningStore, roundTrip } from '../../support/distant-store.js';
import { useFakeClock } from '../../support/fake-clock.js';
import { cut, never } from '../../support/scripted-store.js';

const clock = useFakeClock();
let memory: MemoryStore;
let store: PipeliningStore;
beforeEach(() => {
  memory = new MemoryStore();
  store = new PipeliningStore(memory);
});

const names = [...'abcde'];

/** Those of `names` that somebody holds once the store has settled. */
async function held(): Promise<string> {
  assert.equal(await clock.passing(settled(store, { wait: 60_000 })), true);
  let taken = '';
  for (const name of names) {
    if ((await memory.acquire(name, 'a'.repeat(32), 1)).granted === false) taken += name;
  }
  return taken;
}

for (const take of [acquireAll, tryAcquireAll]) {
  describe(take.name, () => {
    test('takes free locks in one round trip', async () => {
      assert.ok((await clock.passing(take(store, names)))?.held);
      assert.deepEqual(store.rounds, [5]);
    });

    test('sends further groups if the admission has no room for all', async () => {
      store.maxAttemptsInFlight = 4;
      assert.ok((await clock.passing(take(store, names)))?.held);
      assert.deepEqual(store.rounds, [3, 2]);
    });

    test('takes the first lock alone while the server is known to be away', async () => {
      store.dlockInternals.mostTogether.startsTogether = false;
      assert.ok((await clock.passing(take(store, names)))?.held);
      assert.deepEqual(store.rounds, [1, 4]);
    });

    test('gets its locks if the store cannot see a previous one', async () => {
      store.unseen.add('b');
      assert.ok((await clock.passing(take(store, names)))?.held);
      assert.deepEqual(store.rounds, take === acquireAll ? [5, 3] : [5, 1, 1, 1]);
    });

    test('chains no tries for ten seconds after that', async () => {
      store.unseen.add('a');
      const roundsOfCall = async () => {
        store.rounds.length = 0;
        await clock.passing(take(store, [...'ab']).then((leases) => leases?.release()));
        return [...store.rounds];
      };
      assert.deepEqual(
        [await roundsOfCall(), await roundsOfCall()],
        [
          [2, 1],
          [1, 1],
        ],
      );
      await clock.advance(10_000);
      assert.deepEqual(await roundsOfCall(), [2, 1]);
    });

    test('ends with one event after an abort, and does not keep out the next try', async (t) => {
      const abandoned: string[] = [];
      t.after(subscribe('abandoned', ({ name }) => abandoned.push(name)));
      const controller = new AbortController();
      const call = take(store, names, { signal: controller.signal });
      controller.abort('enough');
      assert.equal(await call.catch((reason) => reason), 'enough');
      assert.ok(await clock.passing(tryAcquire(store, 'b')));
      assert.deepEqual(abandoned, ['a']);
    });

    test('gets its locks if the server rejects a chained attempt and its repetition', async () => {
      store.fates[1] = store.fates[5] = () => Promise.reject(cut);
      assert.ok((await clock.passing(take(store, names)))?.held);
    });

    test('fails after one timeout if the store falls silent behind the first lock', async () => {
      for (const name of 'bcde') store.fates[name] = () => never;
      const start = clock.monotonic();
      await assert.rejects(clock.passing(take(store, names)), { name: 'StoreError', lock: 'b' });
      assert.ok(clock.monotonic() - start < store.timeout + 300);
    });

    test('releases the later locks before it has settled, if the first answer is lost', async () => {
      store.fates.a = (send) => send().then(() => Promise.reject(cut));
      const failure = clock.passing(take(store, names));
      await assert.rejects(failure, { name: 'StoreError', lock: 'a' });
      await clock.advance(roundTrip);
      assert.equal((await memory.acquire('e', thief, 1)).granted, true);
      assert.equal(await held(), '');
    });

    test('does not take its own late grants for another holder', async () => {
      store.fates[0] = answeredAfter(1_000);
      assert.ok((await clock.passing(take(store, names)))?.held);
    });
  });
}

test('a refused try takes no later lock, and publishes no refusal for it', async (t) => {
  const events: string[] = [];
  for (const kind of ['granted', 'refused'] as const)
    t.after(subscribe(kind, ({ name }) => events.push(`${kind} ${name}`)));
  await memory.acquire('b', thief, 60_000);
  assert.equal(await clock.passing(tryAcquireAll(store, names)), null);
  assert.deepEqual(new Set(events), new Set(['granted a', 'refused b']));
  assert.equal(await held(), 'b');
});

test('a try that polls for a held first lock sends a chain only the first time, and after its grant', async () => {
  await memory.acquire('a', thief, 60_000);
  const poll = async () => {
    store.rounds.length = 0;
    await clock.passing(tryAcquireAll(store, names).then((leases) => leases?.release()));
    await clock.advance(roundTrip);
    return [...store.rounds];
  };
  assert.deepEqual([await poll(), await poll(), await poll()], [[5], [1], [1]]);
  await memory.release('a', thief);
  assert.deepEqual([await poll(), await poll()], [[1, 4], [5]]);
});

for (const [outcome, ttl, attempts] of [
  ['takes the grants that have arrived', 30_000, 5],
  ['replaces the grants that have spent a tenth of their ttl', 3_000, 7],
] as const) {
  test(`after a pause of the process, acquireAll ${outcome}`, async (t) => {
    // So all later answers have arrived when the call begins to read them.
    store.fates.a = answeredAfter(2 * roundTrip);
    t.after(subscribe('granted', ({ name }) => name === 'c' && clock.block(400)));
    assert.ok((await clock.passing(acquireAll(store, names, { ttl }))).held);
    assert.equal(store.attempts.length, attempts);
  });
}

test('a try right behind a refused one does not meet the locks that this has given back', async () => {
  const many = Array.from({ length: 100 }, (_, index) => `${100 + index}`);
  await memory.acquire('199', thief, 60_000);
  assert.equal(await clock.passing(tryAcquireAll(store, many, { minHold: 9_000 })), null);
  await memory.release('199', thief);
  assert.ok(await clock.passing(tryAcquireAll(store, many)));
});

test('with a limit, a refused call releases only a few locks at a time, since each takes a command', async (t) => {
  const many = Array.from({ length: 100 }, (_, index) => `${100 + index}`);
  await memory.acquire('199', thief, 60_000);
  const { mock } = t.mock.method(store, 'release');
  assert.equal(await clock.passing(tryAcquireAll(store, many, { limit: 2 })), null);
  await clock.advance(1);
  assert.equal(mock.callCount(), 20);
});

test('a lock that is found lost while it is given back causes no store error', async (t) => {
  const errors: string[] = [];
  t.after(subscribe('store-error', ({ name }) => errors.push(name)));
  await memory.acquire('c', thief, 60_000);
  store.release = async () => false;
  assert.equal(await clock.passing(tryAcquireAll(store, names)), null);
  await clock.passing(settled(store));
  assert.deepEqual(errors, []);
});

test('of two tries whose attempts cross, one gets all of its locks', async () => {
  const other = new PipeliningStore(memory);
  store.fates.d = (send) => pause(3).then(send);
  other.fates.c = (send) => pause(1).then(send);
  other.fates.d = (send) => pause(2).then(send);
  const tries = [tryAcquireAll(store, [...'acd']), tryAcquireAll(other, [...'bcd'])];
  const [one, two] = await clock.passing(Promise.all(tries));
  assert.ok(one && !two);
});

test('a skipped attempt refuses no other caller of its lock', async () => {
  Object.assign(store, { sharesRefusals: true });
  await memory.acquire('a', thief, 60_000);
  store.fates[0] = () => pause(roundTrip).then(() => ({ granted: false }));
  const calls = [tryAcquire(store, 'b'), tryAcquire(store, 'b'), tryAcquireAll(store, [...'ab'])];
  const [, second] = await clock.passing(Promise.all(calls));
  assert.ok(second);
});

test('a caller that waits for its first lock holds no other meanwhile, and then tries them together', async () => {
  await memory.acquire('a', thief, 1_000);
  const waiting = acquireAll(store, names);
  await clock.advance(500);
  assert.equal((await memory.acquire('b', thief, 1)).granted, true);
  assert.ok((await clock.passing(waiting)).held);
  assert.equal(store.rounds.at(-1), 4);
});

test('a caller behind another one in the local queue sends no tries', async () => {
  await memory.acquire('a', thief, 60_000);
  const calls = [acquire(store, 'a', { wait: 50 }), acquireAll(store, names, { wait: 50 })];
  await clock.passing(Promise.allSettled(calls));
  assert.deepEqual(new Set(store.attempts), new Set('a'));
});

test('a subclass that replaces acquire gets no chained attempts, since it may drop the link', async () => {
  const { acquire } = store;
  store.acquire = (name, token, ttl) => acquire.call(store, name, token, ttl);
  await clock.passing(tryAcquireAll(store, names));
  assert.deepEqual(store.rounds, [1, 1, 1, 1, 1]);
});

test('a chain that is skipped behind a refusal with a place does not cost later calls their chains', async () => {
  // The second wait finds the watch of the first still open, so its first attempt gets a place.
  for (const _ of [1, 2]) {
    await memory.acquire('a', thief, 100);
    const leases = await clock.passing(acquireAll(store, [...'abc']));
    await clock.passing(leases.release());
    await clock.advance(100);
  }
  const start = clock.monotonic();
  assert.ok(await clock.passing(tryAcquireAll(store, [...'xyz'])));
  assert.equal(clock.monotonic() - start, roundTrip);
});
