/** Waiting for a lock: which caller of a process asks the store, when, and how often. */
import assert from 'node:assert/strict';
import { getEventListeners } from 'node:events';
import { beforeEach, describe, test } from 'node:test';
import { acquire, tryAcquire } from '../../../src/api/acquire.js';
import { AcquireTimeoutError, StoreError } from '../../../src/base/errors/errors.js';
import { pause } from '../../../src/base/time/clock.js';
import type { Lease } from '../../../src/lease/lease.js';
import type { Attempt } from '../../../src/store.js';
import { MemoryStore } from '../../../src/stores/memory/index.js';
import { altered } from '../../../src/testing/fixture.js';
import { DistantStore } from '../../support/distant-store.js';
import { settled, useFakeClock } from '../../support/fake-clock.js';
import { cut, deferred, never, ScriptedStore } from '../../support/scripted-store.js';

const clock = useFakeClock();
let store: ScriptedStore;
beforeEach(() => {
  store = new ScriptedStore();
});

const granted: Attempt = { granted: true };
const refused: Attempt = { granted: false };

/** An answer before which the process is paused for `ms` milliseconds. */
const pausedFor = (ms: number, answer: Attempt | Promise<Attempt>) => () => {
  clock.block(ms);
  return answer;
};

describe('the error of a wait that times out', () => {
  test('names another process as the holder', async () => {
    store.answers.acquire = [refused];
    await assert.rejects(clock.passing(acquire(store, 'import', { wait: 500 })), {
      name: 'AcquireTimeoutError',
      message: 'Somebody else holds lock "import": gave up after 500 ms',
    });
  });

  test('does not come if the lock became free unnoticed: the store is asked once more before', async () => {
    const watched = new WatchedStore();
    watched.answers.acquire = [{ granted: false, retryAfter: 60_000 }];
    const waiting = acquire(watched, 'import', { wait: 2_000 });
    await clock.advance(1_200);
    watched.answers.acquire = [granted];
    const lease = await clock.passing(waiting);
    await lease.release();
  });

  test('names the process itself as the holder', async () => {
    store.answers.acquire = [granted];
    const lease = await acquire(store, 'import');
    await assert.rejects(clock.passing(acquire(store, 'import', { wait: 500 })), {
      name: 'AcquireTimeoutError',
      message: 'This process itself holds lock "import": gave up after 500 ms',
    });
    await lease.release();
  });
});

describe('waiting for another process', () => {
  test('without a watch, a process polls with pauses of 25 ms to 1 s, an eighth of the time that it has waited', async () => {
    store.answers.acquire = [refused];
    const controller = new AbortController();
    const waiting = acquire(store, 'import', { signal: controller.signal }).catch(() => {});
    await clock.advance(1_000);
    const first = store.count('acquire');
    assert.ok(first >= 15 && first <= 30, `${first} in the first second`);
    await clock.advance(60_000);
    const later = store.count('acquire') - first;
    assert.ok(later >= 60 && later <= 100, `${later} in the next minute`);
    controller.abort();
    await waiting;
    await clock.advance(1_000);
    assert.equal(clock.timers.size, 0);
  });

  test('a process asks again no later than when the lease of the holder expires', async () => {
    store.answers.acquire = [
      refused,
      refused,
      refused,
      refused,
      refused,
      refused,
      { granted: false, retryAfter: 7 },
      granted,
    ];
    let lease: Lease | undefined;
    const waiting = acquire(store, 'import').then((result) => {
      lease = result;
      return result;
    });
    while (store.count('acquire') < 7) await clock.advance(1);
    await clock.advance(8);
    assert.ok(lease);
    await (await waiting).release();
  });

  test('with a watch, a process asks once when the watch opens, then when it is woken, and every few seconds', async () => {
    const watched = new WatchedStore();
    watched.answers.acquire = [refused];
    const waiting = acquire(watched, 'import');
    await clock.advance(10);
    assert.equal(watched.count('acquire'), 2);
    await clock.advance(60_000);
    const polls = watched.count('acquire') - 2;
    assert.ok(polls >= 19 && polls <= 30, `${polls} in a minute`);
    watched.answers.acquire = [granted];
    watched.wake();
    await clock.advance(40);
    const lease = await waiting;
    await lease.release();
    await clock.advance(1_100);
    assert.equal(watched.open, 0, 'no caller waits any more');
  });

  test('if the watch cannot be opened, a process polls, and retries the watch less and less often', async () => {
    const watched = new WatchedStore();
    watched.answers.acquire = [refused];
    let attempts = 0;
    let isDeaf = true;
    const watch = watched.watch.bind(watched);
    watched.watch = async (...request) => {
      attempts += 1;
      if (isDeaf) throw new Error('no connection');
      return watch(...request);
    };
    const waiting = acquire(watched, 'import');
    await clock.advance(500);
    assert.equal(attempts, 1);
    await clock.advance(9_500);
    assert.ok(attempts >= 3 && attempts <= 5, `${attempts} in ten seconds`);
    const polls = watched.count('acquire');
    assert.ok(polls > 15, `${polls} polls in ten seconds`);
    isDeaf = false;
    await clock.advance(60_000);
    assert.equal(watched.open, 1);
    watched.answers.acquire = [granted];
    watched.wake();
    await clock.advance(40);
    const lease = await waiting;
    await clock.advance(1_100);
    assert.equal(watched.open, 0);

    // The queue stays open while its process holds the lock, and starts again with the shortest pause.
    isDeaf = true;
    const next = acquire(watched, 'import');
    watched.answers.acquire = [refused];
    await lease.release();
    attempts = 0;
    await clock.advance(5_000);
    assert.ok(attempts >= 2, `${attempts} in five seconds`);
    watched.answers.acquire = [granted];
    await clock.advance(1_100);
    await (await next).release();
  });

  test('a wake-up during a request is not lost', async () => {
    const watched = new WatchedStore();
    const answer = deferred<Attempt>();
    watched.answers.acquire = [refused, answer.promise, granted];
    const waiting = acquire(watched, 'import');
    await clock.advance(1);
    watched.wake();
    answer.resolve(refused);
    await clock.advance(40);
    await (await waiting).release();
  });

  test('a thousand waiting callers of one process ask no more often than one', async () => {
    store.answers.acquire = [refused];
    const waiting = Array.from({ length: 1_000 }, () =>
      acquire(store, 'import', { wait: 10_000 }).catch((error) => error),
    );
    await clock.advance(10_000);
    for (const error of await Promise.all(waiting)) assert.ok(error instanceof AcquireTimeoutError);
    const requests = store.count('acquire');
    store.requests.length = 0;
    const alone = acquire(store, 'import', { wait: 10_000 });
    await assert.rejects(clock.passing(alone), AcquireTimeoutError);
    assert.ok(Math.abs(requests - store.count('acquire')) < 0.3 * requests, `${requests}`);
    assert.equal(clock.timers.size <= 1, true);
  });

  test('a wait can be longer than the longest timer of Node.js', async () => {
    store.answers.acquire = [refused];
    const day = 24 * 3_600_000;
    const failures: unknown[] = [];
    void acquire(store, 'import', { wait: 30 * day }).catch((error) => failures.push(error));
    await clock.advance(1);
    for (let passed = 0; passed < 29; passed++) {
      clock.block(day - 10);
      await clock.advance(10);
    }
    assert.equal(failures.length, 0);
    clock.block(day);
    await clock.advance(10);
    assert.ok(failures[0] instanceof AcquireTimeoutError);
  });
});

describe('waiting for a lease of the same process', () => {
  test('nobody asks the store until the lease ends; then the next request is sent right behind the release', async () => {
    const holder = await tryAcquire(store, 'import');
    const waiting = acquire(store, 'import');
    await clock.advance(9_000);
    assert.equal(store.count('acquire'), 1);
    const before = store.requests.length;
    void holder?.release();
    for (let turn = 0; turn < 10; turn++) await null;
    assert.deepEqual(operations().slice(before), ['release', 'acquire'], 'in one turn');
    await (await waiting).release();
  });

  test('on a store that does not keep requests in order, the next request follows the answer to the release', async () => {
    store.ordered = false;
    const answer = deferred<boolean>();
    const holder = await acquire(store, 'import');
    const waiting = acquire(store, 'import');
    store.answers.release = [answer.promise, true];
    void holder.release();
    await settled();
    assert.equal(store.count('acquire'), 1);
    answer.resolve(true);
    await (await waiting).release();
    assert.equal(store.count('acquire'), 2);
  });

  test('if that request is refused, the next one follows the answer to the release', async () => {
    let held = false;
    let refusals = 0;
    store.acquire = async () => {
      if (held) {
        refusals += 1;
        return refused;
      }
      held = true;
      return granted;
    };
    store.release = async () => {
      await settled();
      held = false;
      return true;
    };
    const lease = await acquire(store, 'import');
    const next = acquire(store, 'import');
    await lease.release();
    await (await next).release();
    assert.equal(refusals, 1);
  });

  test('when the lease is lost, the next caller asks at once', async () => {
    const lease = await tryAcquire(store, 'import', { renew: false });
    const waiting = acquire(store, 'import');
    await clock.advance(29_697);
    assert.equal(store.count('acquire'), 1);
    await clock.advance(2);
    assert.equal(store.count('acquire'), 2);
    assert.equal(lease?.held, false);
    await (await waiting).release();
  });

  test('when a release with `after` fails, the next caller asks at once', async () => {
    store.answers.extend = [false];
    const lease = await tryAcquire(store, 'import');
    const waiting = acquire(store, 'import');
    assert.equal(await lease?.release({ after: 60_000 }), false);
    await clock.advance(2);
    assert.equal(store.count('acquire'), 2);
    await (await waiting).release();
  });

  test('after a release with `after`, the next caller asks when the lock expires', async () => {
    const lease = await tryAcquire(store, 'import');
    const waiting = acquire(store, 'import');
    await lease?.release({ after: 5_000 });
    await clock.advance(4_990);
    assert.equal(store.count('acquire'), 1);
    await clock.advance(20);
    assert.equal(store.count('acquire'), 2);
    await (await waiting).release();
  });
});

describe('callers that stop waiting', () => {
  test('when the first caller times out, the next one still asks the store before its own wait ends', async () => {
    const watched = altered(store, {
      watch: async () => ({ [Symbol.asyncDispose]: async () => {} }),
    });
    store.answers.acquire = [refused];
    const first = acquire(watched, 'import', { wait: 200 }).catch((error) => error);
    const second = acquire(watched, 'import', { wait: 2_000 });
    await clock.advance(300);
    assert.ok((await first) instanceof AcquireTimeoutError);
    store.answers.acquire = [granted];
    await clock.advance(1_500);
    await (await second).release();
  });

  test('a lease that arrives for a caller that has left is released, and the next caller gets the lock', async () => {
    const answer = deferred<Attempt>();
    store.answers.acquire = [answer.promise, granted];
    const impatient = acquire(store, 'import', { wait: 100 }).catch((error) => error);
    const patient = acquire(store, 'import');
    await clock.advance(101);
    assert.ok(
      (await impatient) instanceof StoreError,
      'the store has not said that the lock is held',
    );
    answer.resolve(granted);
    const lease = await patient;
    assert.deepEqual(operations(), ['acquire', 'release', 'acquire']);
    await lease.release();
  });

  test('such a lease is released at once, even with minHold', async () => {
    for (const end of ['time-out', 'abort']) {
      const controller = new AbortController();
      const options = end === 'abort' ? { signal: controller.signal } : { wait: 100 };
      store = new ScriptedStore();
      const answer = deferred<Attempt>();
      store.answers.acquire = [answer.promise];
      const waiting = acquire(store, 'import', { minHold: 20_000, ...options }).catch(() => {});
      await settled();
      controller.abort();
      await clock.advance(101);
      await waiting;
      answer.resolve(granted);
      await settled();
      assert.deepEqual(operations(), ['acquire', 'release']);
      await clock.advance(1_000);
    }
  });

  test('an outage is reported to all waiting callers after a single attempt', async () => {
    store.answers.acquire = [cut];
    const waiting = Array.from({ length: 100 }, () =>
      acquire(store, 'import').catch((error) => error),
    );
    for (const error of await Promise.all(waiting)) assert.ok(error instanceof StoreError);
    assert.equal(store.count('acquire'), 2, 'the request and its repetition');
    store.answers.acquire = [granted];
    await (await acquire(store, 'import')).release();
  });

  test('a store that is slower than a ttl fails only the caller with that ttl', async () => {
    store.answers.acquire = [pausedFor(100, granted)];
    const hasty = acquire(store, 'import', { ttl: 50 }).catch((error) => error);
    const other = acquire(store, 'import');
    assert.match((await hasty).message, /only after its ttl/);
    await (await other).release();
  });

  test('a caller that is paused during a grant gives that lock back, and asks again', async () => {
    store.answers.acquire = [pausedFor(60_000, granted), granted];
    const lease = await clock.passing(acquire(store, 'import'));
    const [late, ...later] = store.requests;
    const released = later.filter(({ operation }) => operation === 'release');
    assert.deepEqual(
      released.map(({ token }) => token),
      [late?.token],
    );
    assert.notEqual(lease.token, late?.token);
    assert.equal(await lease.release(), true);
  });

  test('callers go on waiting after each pause during which a request timed out', async () => {
    const unanswered = pausedFor(60_000, never);
    store.answers.acquire = [unanswered, refused, unanswered, granted];
    const take = async () => (await acquire(store, 'import')).release();
    assert.deepEqual(await clock.passing(Promise.all([take(), take()])), [true, true]);
  });

  test('a wait that ends after such a timeout does not say that the lock is held', async () => {
    store.answers.acquire = [refused, pausedFor(6_000, never), never];
    await assert.rejects(clock.passing(acquire(store, 'import', { wait: 8_000 })), StoreError);
  });

  test('a process that is paused again and again still hears of an outage', async () => {
    store.answers.acquire = [pausedFor(6_000, never)];
    await assert.rejects(clock.passing(acquire(store, 'import')), /no answer within 5000 ms/);
    assert.equal(store.count('acquire'), 2);
  });

  test('any number of callers with the same signal add one listener, and leave none', async () => {
    store.answers.acquire = [refused];
    const controller = new AbortController();
    const { signal } = controller;
    const waiting = Array.from({ length: 100 }, (_, index) =>
      acquire(store, `lock ${index % 3}`, { signal }).catch((error) => error),
    );
    await settled();
    assert.equal(getEventListeners(signal, 'abort').length, 1);
    controller.abort('enough');
    assert.deepEqual(new Set(await Promise.all(waiting)), new Set(['enough']));
    assert.equal(getEventListeners(signal, 'abort').length, 0);
    await settled();
    assert.equal(clock.timers.size <= 1, true);
  });
});

test('an impossible time in an answer of the store is an error', async () => {
  for (const retryAfter of [NaN, -1, null, '5']) {
    store.answers.acquire = [{ granted: false, retryAfter } as never];
    await assert.rejects(acquire(store, 'import'), StoreError);
  }
});

test('an invalid wait is rejected', async () => {
  await assert.rejects(acquire(store, 'import', { wait: -1 }), RangeError);
  await assert.rejects(acquire(store, 'import', { wait: NaN }), RangeError);
  await assert.rejects(acquire(store, 'import', { wait: '5' as never }), TypeError);
  assert.equal(store.requests.length, 0);
});

function operations(): string[] {
  return store.requests.map(({ operation }) => operation);
}

/** A store whose watch a test controls. */
class WatchedStore extends ScriptedStore {
  open = 0;
  wake = () => {};

  async watch(_name: string, wake: () => void): Promise<AsyncDisposable> {
    this.open += 1;
    this.wake = wake;
    return {
      [Symbol.asyncDispose]: async () => {
        this.open -= 1;
      },
    };
  }
}

test('a waiting caller is woken even if the release of an earlier lease is answered much later', async () => {
  store.answers.acquire = [refused, granted];
  const first = await clock.passing(acquire(store, 'import'));
  store.answers.release = [() => pause(1_500).then(() => false), true];
  const late = first.release();
  await clock.advance(1_200);
  const second = await tryAcquire(store, 'import');
  const waiting = acquire(store, 'import');
  await clock.advance(2_000);
  await late;
  await second?.release();
  const outcome = await Promise.race([waiting, clock.advance(100).then(() => 'it sleeps')]);
  assert.notEqual(outcome, 'it sleeps');
});

test('a wait that begins in the same tick as a release leaves no timer behind', async () => {
  const lease = await acquire(store, 'import');
  const takeTurn = () => acquire(store, 'import', { wait: '10m' }).then((each) => each.release());
  const second = takeTurn();
  await clock.advance(50);
  await clock.passing(Promise.all([lease.release(), takeTurn(), second]));
  await clock.advance(5_000);
  assert.equal(clock.timers.size, 0);
});

test('a lease that has expired unnoticed before a wait began does not make an outage look like "held"', async () => {
  const memory = new MemoryStore();
  const distant = new DistantStore(memory);
  await clock.passing(acquire(distant, 'x', { ttl: 1_000, renew: false }));
  clock.block(2_000);
  distant.fates.x = () => never;
  await assert.rejects(clock.passing(acquire(distant, 'x', { wait: 300 })), StoreError);
});
