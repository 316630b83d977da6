/** Many attempts at once: the limit on those in flight, and refusals that several tries share. */
import assert from 'node:assert/strict';
import { AsyncLocalStorage } from 'node:async_hooks';
import { beforeEach, describe, test } from 'node:test';
import { acquire, tryAcquire } from '../../../src/api/acquire.js';
import { StoreError } from '../../../src/base/errors/errors.js';
import { subscribe } from '../../../src/base/events.js';
import { pause } from '../../../src/base/time/clock.js';
import type { Attempt } from '../../../src/store.js';
import { useFakeClock } from '../../support/fake-clock.js';
import { cut, deferred, never, ScriptedStore } from '../../support/scripted-store.js';

const clock = useFakeClock();
const granted: Attempt = { granted: true };
const refused: Attempt = { granted: false };
const after = (ms: number, answer: Attempt) => () => pause(ms).then(() => answer);
let store: ScriptedStore;

const sent = () => store.requests.map(({ operation, name }) => `${operation} ${name}`);
const times = <T>(count: number, call: (index: number) => T) =>
  Array.from({ length: count }, (_, index) => call(index));

describe('a store that allows one attempt in flight', () => {
  beforeEach(() => {
    store = Object.assign(new ScriptedStore(), { maxAttemptsInFlight: 1 });
  });

  test('gets renewals and releases while an attempt hangs, and others wait', async () => {
    const lease = await tryAcquire(store, 'held', { ttl: 3_000 });
    store.answers.acquire = [never];
    const attempts = Promise.allSettled(['a', 'b'].map((name) => tryAcquire(store, name)));
    await clock.advance(1_000);
    assert.equal(await lease?.release(), true);
    assert.deepEqual(sent(), ['acquire held', 'acquire a', 'extend held', 'release held']);
    await clock.passing(attempts);
  });

  test('gets no attempt whose caller has given up, and no release for it', async () => {
    store.answers.acquire = [after(1_000, refused)];
    const controller = new AbortController();
    const first = tryAcquire(store, 'first');
    const aborted = assert.rejects(tryAcquire(store, 'aborted', { signal: controller.signal }), {
      name: 'AbortError',
    });
    const timedOut = assert.rejects(acquire(store, 'timed out', { wait: 100 }), StoreError);
    const last = tryAcquire(store, 'last');
    controller.abort();
    await clock.passing(Promise.all([first, aborted, timedOut, last]));
    await clock.advance(60_000);
    assert.deepEqual(sent(), ['acquire first', 'acquire last']);
  });

  test('serves the next waiting caller if the first gives up before its attempt is sent', async () => {
    store.answers.acquire = [after(1_000, refused), granted];
    void tryAcquire(store, 'other');
    const hasty = assert.rejects(acquire(store, 'import', { wait: 100 }), StoreError);
    const lease = await clock.passing(acquire(store, 'import'));
    await hasty;
    assert.deepEqual(sent(), ['acquire other', 'acquire import']);
    await lease.release();
  });

  test('stays busy at twice its capacity, says that it is overloaded, and recovers within a timeout', async () => {
    store.answers.acquire = [after(100, refused)];
    const outcomes: Promise<string>[] = [];
    for (let index = 0; index < 400; index++) {
      outcomes.push(tryAcquire(store, `${index}`).then(String, (error) => error.message));
      await clock.advance(50);
    }
    assert.equal(await clock.passing(tryAcquire(store, 'after the load')), null);
    const failures = (await Promise.all(outcomes)).filter((outcome) => outcome !== 'null');
    assert.ok(failures.length > 0 && failures.length <= 200, `${failures.length} failures`);
    for (const message of failures) assert.match(message, /not sent within \d+ ms: .* overloaded$/);
    assert.equal(store.requests.length, 401 - failures.length);
  });

  test('does not call an outage an overload', async () => {
    store.answers.acquire = [() => pause(4_000).then(() => Promise.reject(cut))];
    const outcomes = times(3, (index) => tryAcquire(store, `${index}`).catch(String));
    for (const outcome of await clock.passing(Promise.all(outcomes))) {
      assert.match(`${outcome}`, /^StoreError(?!.*overloaded)/);
    }
  });

  test('gets attempts again although an earlier one never ends', async () => {
    store.answers.acquire = [never, refused];
    await assert.rejects(clock.passing(tryAcquire(store, 'a')), StoreError);
    await clock.advance(2_000);
    assert.equal(await tryAcquire(store, 'b'), null);
  });

  test('gets attempts at once after an outage, and still gives back every failed one', async () => {
    const failing = () => pause(10).then(() => Promise.reject(cut));
    Object.assign(store.answers, { acquire: [failing], release: [failing] });
    const load = async (prefix: string, count: number) => {
      const tries: Promise<unknown>[] = [];
      for (let index = 0; index < count; index++) {
        tries.push(tryAcquire(store, `${prefix} ${index}`).catch((error) => error.name));
        await clock.advance(50);
      }
      return tries;
    };
    await load('during', 400);
    const released = new Set<string | undefined>();
    const release = () => {
      released.add(store.requests.at(-1)?.name);
      return pause(20).then(() => false);
    };
    Object.assign(store.answers, { acquire: [after(10, refused)], release: [release] });
    const later = await load('after', 400);
    assert.deepEqual(new Set(await clock.passing(Promise.all(later))), new Set([null]));
    assert.equal(released.size, 400);
  });

  test('gets background releases even while attempts keep it busy', async () => {
    store.answers.acquire = [cut];
    await assert.rejects(tryAcquire(store, 'failed'), StoreError);
    store.answers.acquire = [after(100, refused)];
    const tries = Promise.all(times(30, (index) => tryAcquire(store, `${index}`)));
    const before = store.count('release');
    await clock.advance(2_000);
    assert.ok(store.count('release') >= before + 2);
    await clock.passing(tries);
  });

  test('gets the next attempt in line soon after it has raised its limit', async () => {
    store.answers.acquire = [never, refused];
    const hung = assert.rejects(tryAcquire(store, 'hung'), StoreError);
    const next = tryAcquire(store, 'next');
    await clock.advance(300);
    Object.assign(store, { maxAttemptsInFlight: 2 });
    await clock.advance(100);
    assert.deepEqual(sent(), ['acquire hung', 'acquire next']);
    assert.equal(await next, null);
    await clock.passing(hung);
  });

  test('gives a lease its whole ttl after a long wait in line', async () => {
    store.answers.acquire = [after(2_000, refused), granted];
    void tryAcquire(store, 'other');
    await using lease = await clock.passing(tryAcquire(store, 'import', { ttl: 1_000 }));
    assert.equal(lease?.remaining, 988);
  });
});

describe('tries on one lock', () => {
  beforeEach(() => {
    store = Object.assign(new ScriptedStore(), { sharesRefusals: true });
  });

  test('cost one request a round trip, and each publishes its refusal', async (t) => {
    let events = 0;
    t.after(subscribe('refused', () => events++));
    store.answers.acquire = [after(10, refused)];
    const tries: Promise<unknown>[] = [];
    for (let ms = 0; ms < 100; ms++) {
      tries.push(...times(3, () => tryAcquire(store, 'hot')));
      await clock.advance(1);
    }
    assert.deepEqual(new Set(await clock.passing(Promise.all(tries))), new Set([null]));
    assert.deepEqual([store.requests.length, events], [11, 300]);
  });

  test('do not share a refusal whose request was sent before the call', async () => {
    store.answers.acquire = [after(10, refused), granted];
    const tries = times(3, () => tryAcquire(store, 'hot'));
    const [first, ...later] = await clock.passing(Promise.all(tries));
    assert.deepEqual([first, later.filter(Boolean).length, store.requests.length], [null, 1, 2]);
  });

  test('all fail in an outage', async () => {
    store.answers.acquire = [after(10, refused), cut];
    const [first, ...later] = times(100, () => tryAcquire(store, 'hot'));
    await clock.passing(Promise.all(later.map((each) => assert.rejects(each, StoreError))));
    assert.equal(await first, null);
    assert.ok(store.count('acquire') < 10, `${store.count('acquire')} requests`);
  });

  test('do not wait for a request that gets no answer', async () => {
    store.answers.acquire = [never, refused];
    const hung = assert.rejects(tryAcquire(store, 'hot'), StoreError);
    const next = tryAcquire(store, 'hot');
    await clock.advance(250);
    assert.equal(await next, null);
    await clock.passing(hung);
  });

  test('are not refused for a grant whose caller has aborted', async () => {
    const answer = deferred<Attempt>();
    store.answers.acquire = [answer.promise, granted];
    const controller = new AbortController();
    const aborted = assert.rejects(tryAcquire(store, 'hot', { signal: controller.signal }));
    const next = tryAcquire(store, 'hot');
    controller.abort();
    await aborted;
    answer.resolve(granted);
    assert.ok(await next);
  });

  test('all get a lease if any number may share the lock', async () => {
    store = Object.assign(store, { acquireShared: store.acquire });
    const leases = await Promise.all(times(5, () => tryAcquire(store, 'hot', { limit: Infinity })));
    assert.equal(new Set(leases.flatMap((lease) => lease?.token ?? [])).size, 5);
  });

  test('are each sent if the store does not allow sharing', async () => {
    store = new ScriptedStore();
    store.answers.acquire = [refused];
    await Promise.all(times(5, () => tryAcquire(store, 'hot')));
    assert.equal(store.requests.length, 5);
  });
});

test('an attempt that had to wait is sent in the async context of its caller', async () => {
  store = Object.assign(new ScriptedStore(), { maxAttemptsInFlight: 1, sharesRefusals: true });
  const context = new AsyncLocalStorage<number>();
  const seen: unknown[] = [];
  store.answers.acquire = [
    () => {
      seen.push(context.getStore());
      return refused;
    },
  ];
  const names = ['a', 'b', 'a'];
  await Promise.all(names.map((name, index) => context.run(index, () => tryAcquire(store, name))));
  assert.deepEqual(seen, [0, 1, 2]);
});
