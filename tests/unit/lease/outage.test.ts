/** Waiting on a store that does not answer: an outage is never reported as "held". */
import assert from 'node:assert/strict';
import { beforeEach, describe, test } from 'node:test';
import { acquire, tryAcquire } from '../../../src/api/acquire.js';
import { acquireAll } from '../../../src/api/all/index.js';
import { locked } from '../../../src/api/locked.js';
import { once } from '../../../src/api/once.js';
import { settled } from '../../../src/api/settled.js';
import { StoreError } from '../../../src/base/errors/errors.js';
import { pause } from '../../../src/base/time/clock.js';
import type { Attempt } from '../../../src/store.js';
import { useFakeClock } from '../../support/fake-clock.js';
import { cut, deferred, never, ScriptedStore } from '../../support/scripted-store.js';

const clock = useFakeClock();
let store: ScriptedStore;
beforeEach(() => {
  store = new ScriptedStore();
});

const granted: Attempt = { granted: true };
const refused: Attempt = { granted: false };
const held = { ran: false, reason: 'held' };
/** Another client holds the lock. The store has a watch, so processes ask it only every few seconds. */
const watched = Object.assign(new ScriptedStore(), {
  watch: async () => ({ [Symbol.asyncDispose]: async () => {} }),
});

const run = (wait: number, name = 'import') => locked(store, name, () => 1, { wait });

async function assertOutage(outcome: Promise<unknown>, wait: number): Promise<void> {
  await assert.rejects(outcome, (error) => {
    assert.ok(error instanceof StoreError, String(error));
    assert.match(error.message, new RegExp(`"import": no answer within ${wait} ms`));
    assert.deepEqual([error.lock, error.operation], ['import', 'acquire']);
    return true;
  });
}

describe('a wait that times out without any answer of the store', () => {
  test('rejects with a StoreError for all waiting callers of every function', async () => {
    store.answers.acquire = [never];
    const outcomes = [
      run(1_000),
      acquire(store, 'import', { wait: 1_000 }),
      once(store, 'import', '2026-11-24T05', () => 1, { wait: 1_000 }),
      run(1_000),
    ].map((outcome) => assertOutage(outcome, 1_000));
    await clock.passing(Promise.all(outcomes));
  });

  test('releases a lock that is granted later', async () => {
    const answer = deferred<Attempt>();
    store.answers.acquire = [answer.promise];
    const outcome = assertOutage(run(1_000), 1_000);
    await clock.passing(outcome);
    answer.resolve(granted);
    await clock.advance(100);
    assert.equal(store.count('release'), 1);
    await clock.advance(60_000);
    assert.equal(clock.timers.size, 0);
  });

  test('rejects with a StoreError for a caller that joined during the request', async () => {
    store.answers.acquire = [refused, never];
    const patient = run(60_000).catch(() => {});
    await clock.advance(50);
    assert.ok(store.count('acquire') >= 2, 'it asks again, in vain');
    const outcome = assertOutage(run(1_000), 1_000);
    await clock.passing(outcome);
    await clock.advance(10_000);
    await patient;
  });

  test('rejects with a StoreError behind a release that is not answered', async () => {
    const lease = await tryAcquire(store, 'import');
    store.answers.release = [never];
    store.answers.acquire = [never];
    const release = lease?.release().catch(() => {});
    const outcome = assertOutage(run(1_000), 1_000);
    await clock.passing(outcome);
    await clock.advance(60_000);
    await release;
  });
});

test('a wait that ends while the event loop is blocked still gets a lease that was granted meanwhile', async () => {
  const answer = deferred<Attempt>();
  store.answers.acquire = [answer.promise];
  const outcome = run(1_000);
  await clock.advance(0);
  // As in Node.js, the timer fires first. The answer is read right after it.
  clock.block(2_000);
  await clock.advance(0);
  answer.resolve(granted);
  assert.deepEqual(await clock.passing(outcome), { ran: true, value: 1 });
});

describe('a wait that times out after somebody was known to hold the lock', () => {
  test('ends with "held", even if the store stopped answering later', async () => {
    store.answers.acquire = [refused, never];
    const outcome = run(1_000);
    await clock.advance(1_000);
    assert.deepEqual(await outcome, held);
    await clock.advance(60_000);
  });

  test('ends with "held" behind a lease of the same process, without any request', async () => {
    const lease = await tryAcquire(store, 'import');
    store.answers.acquire = [never];
    const outcomes = [run(1_000), run(1_000)];
    await clock.advance(1_000);
    assert.deepEqual(await Promise.all(outcomes), [held, held]);
    assert.equal(store.count('acquire'), 1);
    await lease?.release();
  });

  test('ends with "held" while the lock is blocked after a release with `after`', async () => {
    const lease = await tryAcquire(store, 'import');
    const patient = run(60_000);
    await lease?.release({ after: 20_000 });
    const outcomes = [run(1_000), run(1_000)];
    await clock.advance(1_000);
    assert.deepEqual(await Promise.all(outcomes), [held, held]);
    assert.equal(store.count('acquire'), 1);
    await clock.advance(20_000);
    assert.deepEqual(await patient, { ran: true, value: 1 });
  });
});

describe('a wait that times out behind a release with `after` of an expired lease', () => {
  for (const [what, answer] of [
    ['is not answered', () => never],
    ['fails late', () => pause(2_000).then(() => Promise.reject(cut))],
  ] as const) {
    test(`rejects with a StoreError if that release ${what}`, async () => {
      const lease = await tryAcquire(store, 'import', { ttl: 600, renew: false });
      const patient = run(60_000).catch(() => {});
      store.answers.acquire = [never];
      store.answers.extend = [answer];
      const release = lease?.release({ after: 20_000 }).catch(() => {});
      await clock.advance(1_000);
      const outcome = assertOutage(run(3_000), 3_000);
      await clock.passing(outcome);
      await clock.advance(120_000);
      await Promise.all([release, patient]);
    });
  }
});

describe('a wait that begins while the first caller of the queue sleeps', () => {
  test('asks the store before it ends, once for all callers that joined meanwhile', async () => {
    store = watched;
    store.answers.acquire = [refused];
    const first = run(60_000).catch(() => {});
    await clock.advance(5_000);
    const before = store.count('acquire');
    const outcomes = Array.from({ length: 100 }, () => run(1_000));
    await clock.advance(1_000);
    for (const outcome of await Promise.all(outcomes)) assert.deepEqual(outcome, held);
    const asked = store.count('acquire') - before;
    assert.ok(asked >= 1 && asked <= 2, `${asked} requests`);
    store.answers.acquire = [never];
    const outage = assertOutage(run(1_000), 1_000);
    await clock.passing(outage);
    await clock.advance(60_000);
    await first;
  });
});

describe('the error of a request without an answer', () => {
  const cases: [string, PropertyDescriptorMap, RegExp][] = [
    [
      'has the obstacle that the store reports',
      { obstacle: { value: 'all connections are busy' } },
      /ms; all connections are busy$/,
    ],
    [
      'says that the client is not connected',
      { connected: { value: false } },
      /ms; the client is not connected$/,
    ],
    [
      'has no reason if reading it throws',
      { connected: { get: () => assert.fail('looked') } },
      /5000 ms$/,
    ],
  ];
  for (const [what, properties, message] of cases) {
    test(what, async () => {
      Object.defineProperties(store, properties);
      store.answers.acquire = [never];
      const attempt = assert.rejects(tryAcquire(store, 'import'), { name: 'StoreError', message });
      await clock.advance(5_010);
      await attempt;
      await clock.advance(60_000);
    });
  }
});

test('setting the clock ahead does not end a wait', async () => {
  const lease = await tryAcquire(store, 'import', { ttl: 3_600_000, renew: false });
  const ended: string[] = [];
  const waits = {
    acquire: acquire(store, 'import', { wait: 10_000 }),
    acquireAll: acquireAll(store, ['import'], { wait: 10_000 }),
    settled: settled(store, { wait: 10_000 }),
  };
  for (const [name, wait] of Object.entries(waits)) {
    const end = () => ended.push(name);
    wait.then(end, end);
  }
  clock.step(60_000);
  await clock.advance(9_990);
  assert.deepEqual(ended, []);
  await clock.advance(20);
  assert.deepEqual(ended.toSorted(), Object.keys(waits));
  await lease?.release();
});

test('a request fails in time even if the error of the client cannot be read', async () => {
  const unreadable = Object.defineProperty(new Error(), 'message', {
    get: () => assert.fail('no message'),
  });
  store.answers.acquire = [unreadable];
  await assert.rejects(clock.passing(tryAcquire(store, 'import')), StoreError);
});

describe('an outage in which many attempts fail', () => {
  const count = 150;

  /** Fifty attempts a second, each for another lock. */
  async function attemptAll(): Promise<void> {
    const attempts: Promise<unknown>[] = [];
    for (let index = 0; index < count; index++) {
      attempts.push(assert.rejects(tryAcquire(store, `customer ${index}`), StoreError));
      await clock.advance(20);
    }
    await clock.passing(Promise.all(attempts));
  }

  test('costs a store that fails at once less than a release for each attempt', async () => {
    store.answers.acquire = [cut];
    store.answers.release = [cut];
    await attemptAll();
    await clock.advance(60_000);
    assert.ok(store.count('release') < count, `${store.count('release')} releases`);
    assert.equal(clock.timers.size, 0);
  });

  test('leaves few releases in the queue of the client, and no lock taken after it', async () => {
    const answers: ((attempt: Attempt) => void)[] = [];
    store.answers.acquire = [() => new Promise((resolve) => answers.push(resolve))];
    store.answers.release = [never];
    await attemptAll();
    assert.ok(store.count('release') < count, `${store.count('release')} releases`);
    store.requests.length = 0;
    store.answers.release = [true];
    for (const answer of answers) answer(granted);
    await clock.advance(10_000);
    const released = new Set(store.requests.map(({ token }) => token));
    assert.equal(released.size, count);
    await clock.advance(60_000);
    assert.equal(clock.timers.size, 0);
  });
});

test('many attempts that are aborted at once are released without a pause', async () => {
  const count = 1_000;
  const controller = new AbortController();
  store.answers.acquire = [granted];
  const attempts = Array.from({ length: count }, (_, index) =>
    assert.rejects(tryAcquire(store, `customer ${index}`, { signal: controller.signal })),
  );
  controller.abort();
  await Promise.all(attempts);
  await clock.advance(10);
  const releases = store.requests.filter(({ operation }) => operation === 'release');
  assert.equal(new Set(releases.map(({ token }) => token)).size, count);
});
