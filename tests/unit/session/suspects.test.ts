/** A lock that only a failed request of this process holds is not reported as "held". */
import assert from 'node:assert/strict';
import { AsyncLocalStorage } from 'node:async_hooks';
import { beforeEach, describe, test } from 'node:test';
import { periodLock } from '../../../src/base/arguments/names.js';
import { pause } from '../../../src/base/time/clock.js';
import {
  AcquireTimeoutError,
  acquire,
  acquireAll,
  type LockStore,
  locked,
  once,
  StoreError,
  settled,
  tryAcquire,
  tryAcquireAll,
} from '../../../src/index.js';
import { MemoryStore } from '../../../src/stores/memory/index.js';
import { QuorumStore } from '../../../src/stores/quorum/index.js';
import { thief } from '../../../src/testing/fixture.js';
import { useFakeClock } from '../../support/fake-clock.js';
import {
  arriveAfter,
  type Fate,
  fail,
  hang,
  loseReply,
  type Operation,
  pass,
} from '../../support/fates.js';
import { cut, never } from '../../support/scripted-store.js';
import { fated } from '../stores/quorum/members.js';

const clock = useFakeClock();
let memory: MemoryStore;
let store: LockStore;
let fates: Partial<Record<Operation, Fate>>;
let sent: Operation[];

function fateOf(operation: Operation): Fate {
  sent.push(operation);
  return fates[operation] ?? pass;
}

beforeEach(() => {
  memory = new MemoryStore();
  fates = {};
  sent = [];
  const request = <T>(operation: Operation, send: () => Promise<T>) => fateOf(operation)(send);
  store = {
    ttl: 600_000,
    acquire: (...all) => request('acquire', () => memory.acquire(...all)),
    extend: (name, token, ttl) => request('extend', () => memory.extend(name, token, ttl)),
    release: (...all) => request('release', () => memory.release(...all)),
  };
});

/**
 * Makes `calls` during an outage. The store is back just after a round of background releases has failed, when their
 * pauses have grown to seconds.
 */
async function duringOutage(calls: () => Promise<unknown>[], acquire = fail): Promise<void> {
  fates = { acquire, extend: fail, release: fail };
  await clock.passing(Promise.allSettled(calls()));
  await clock.advance(10_000);
  sent = [];
  await clock.eventually('a release is sent', () => sent.length > 0);
  [fates, sent] = [{}, []];
}

const tries = (length: number, name = 'x') => Array.from({ length }, () => tryAcquire(store, name));
const tryNow = (name = 'x') => clock.passing(tryAcquire(store, name));
const holdElsewhere = (name = 'x') => memory.acquire(name, thief, 600_000);
const count = (operation: Operation) => sent.filter((each) => each === operation).length;

describe('a try', () => {
  test('sends one request on a healthy store, whether it is granted or refused', async () => {
    assert.ok(await tryNow());
    assert.equal(await tryNow(), null);
    assert.deepEqual(sent, ['acquire', 'acquire']);
  });

  test('gets the lock after a lost reply', async () => {
    await duringOutage(() => tries(1), loseReply);
    assert.ok(await tryNow());
    assert.deepEqual(sent, ['acquire', 'release', 'acquire']);
  });

  test('gets the lock of a quorum after lost replies', async () => {
    const members = [1, 2, 3].map(() => fated(new MemoryStore(), fateOf));
    store = new QuorumStore(members, { ttl: 600_000 });
    await duringOutage(() => tries(1), loseReply);
    assert.ok(await tryNow());
  });

  test('gets the lock after a failed release that followed many failed tries', async () => {
    const lease = await acquire(store, 'x');
    await duringOutage(() => [...tries(100), pause(10).then(() => lease.release())]);
    assert.ok(await tryNow());
  });

  test('gets the lock after a failed release, while the first background release hangs', async () => {
    const lease = await acquire(store, 'x');
    const outcomes = [fail, hang];
    fates.release = (send) => (outcomes.shift() ?? pass)(send);
    await assert.rejects(lease.release(), StoreError);
    await clock.advance(10);
    assert.ok(await tryNow());
  });

  test('gets the lock after a grant that came later than its ttl', async () => {
    const releases = [hang];
    fates = { acquire: arriveAfter(2_000), release: (send) => (releases.shift() ?? pass)(send) };
    await assert.rejects(
      clock.passing(tryAcquire(store, 'x', { ttl: 1_000 })),
      /only after its ttl/,
    );
    fates.acquire = pass;
    assert.ok(await tryNow());
  });

  for (const [when, replyTime] of [
    ['before', 0],
    ['after', 300],
  ] as const) {
    test(`gets the lock from an attempt that was overtaken by a release, which is answered ${when} that grant`, async () => {
      const releases: Fate[] = [(send) => send().finally(() => pause(replyTime)), hang];
      // The try fails after 5 seconds, and its first release is sent then.
      fates = { acquire: arriveAfter(5_020), release: (send) => (releases.shift() ?? pass)(send) };
      await assert.rejects(tryNow(), StoreError);
      fates.acquire = pass;
      await clock.eventually('the second release hangs', () => releases.length === 0);
      assert.ok(await tryNow());
    });
  }

  test('gets the lock if a background release frees it while the refusal is on its way', async () => {
    Object.assign(store, { timeout: 20_000 });
    await duringOutage(() => tries(1), loseReply);
    fates.acquire = (send) => {
      fates = {};
      return send().finally(() => settled(store, { wait: 19_000 }));
    };
    assert.ok(await tryNow());
  });

  test('gets a lock that is reserved for a place which this process could not give up', async () => {
    await holdElsewhere();
    const waiting = acquire(store, 'x', { wait: 100 });
    fates.release = fail;
    await assert.rejects(clock.passing(waiting), AcquireTimeoutError);
    await clock.advance(1);
    await memory.release('x', thief);
    fates = {};
    assert.ok(await tryNow());
  });

  test('gives null if another process holds the lock, and sends one request from then on', async () => {
    await holdElsewhere();
    await duringOutage(() => tries(1));
    assert.deepEqual([await tryNow(), await tryNow()], [null, null]);
    assert.deepEqual(sent, ['acquire', 'release', 'acquire', 'acquire']);
  });

  test('gets a free lock without waiting for a release', async () => {
    await duringOutage(() => tries(1));
    assert.ok(await tryNow());
    assert.deepEqual(sent, ['acquire']);
  });

  test('rejects with the cause if the release fails, and leaves nothing to give back', async () => {
    await duringOutage(() => tries(1), loseReply);
    fates.release = fail;
    await assert.rejects(tryNow(), { name: 'StoreError', operation: 'acquire', cause: cut });
    [fates, sent] = [{}, []];
    await clock.passing(settled(store));
    assert.deepEqual(sent, ['release']);
  });

  test('does not ask again after its timeout', async () => {
    await duringOutage(() => tries(1), loseReply);
    fates = { acquire: arriveAfter(1_000), release: arriveAfter(4_500) };
    await assert.rejects(tryNow(), /no answer within 5000 ms/);
    await clock.advance(10_000);
    assert.equal(count('acquire'), 1);
  });

  test('releases nothing if its refusal arrives after an abort', async () => {
    await duringOutage(() => tries(1), loseReply);
    fates.acquire = arriveAfter(20);
    const controller = new AbortController();
    const aborted = tryAcquire(store, 'x', { signal: controller.signal });
    controller.abort();
    await assert.rejects(aborted, { name: 'AbortError' });
    await clock.advance(30);
    assert.equal((await holdElsewhere()).granted, false);
  });

  test('does not free a lock before its minHold has passed', async () => {
    const lease = await acquire(store, 'x', { minHold: 60_000 });
    fates = { extend: fail, release: fail };
    await assert.rejects(clock.passing(lease.release()), StoreError);
    [fates, sent] = [{}, []];
    assert.equal(await tryNow(), null);
    assert.deepEqual(sent, ['acquire']);
  });

  test('does not wait for the release of a refused abort, or of a lock that tryAcquireAll gives back', async () => {
    await holdElsewhere('y');
    fates.release = hang;
    assert.equal(await tryAcquireAll(store, ['x', 'y']), null);
    const controller = new AbortController();
    const aborted = tryAcquire(store, 'y', { signal: controller.signal });
    controller.abort();
    await assert.rejects(aborted, { name: 'AbortError' });
    assert.deepEqual([await tryNow('x'), await tryNow('y')], [null, null]);
  });

  test('sends one request beside an aborted try that has just been sent', async () => {
    await holdElsewhere();
    fates.acquire = arriveAfter(100);
    const controller = new AbortController();
    const aborted = tryAcquire(store, 'x', { signal: controller.signal });
    controller.abort();
    await assert.rejects(aborted, { name: 'AbortError' });
    fates = { release: hang };
    assert.equal(await tryNow(), null);
    assert.equal(count('acquire'), 2);
  });

  test("sends one request beside an aborted try while another lock's failure pauses the releases", async () => {
    await holdElsewhere();
    await duringOutage(() => tries(1, 'y'));
    fates.acquire = arriveAfter(100);
    const controller = new AbortController();
    const aborted = tryAcquire(store, 'x', { signal: controller.signal });
    controller.abort();
    await assert.rejects(aborted, { name: 'AbortError' });
    await clock.advance(1);
    fates = {};
    assert.equal(await tryNow(), null);
    assert.deepEqual(sent, ['acquire', 'acquire']);
  });

  test('gives null again soon after an outage, although its timeout allows only two round trips', async () => {
    await holdElsewhere();
    await duringOutage(() => tries(1));
    fates = { acquire: arriveAfter(1_800), release: arriveAfter(1_800) };
    const calls = Array.from({ length: 150 }, (_, index) =>
      pause(200 * index).then(() => tryAcquire(store, 'x')),
    );
    const outcomes = await clock.passing(Promise.allSettled(calls));
    assert.deepEqual(outcomes.slice(-50), Array(50).fill({ status: 'fulfilled', value: null }));
  });

  for (const [how, release, after] of [
    ['fails', fail, 500],
    ['hangs', hang, 5_010],
  ] as const) {
    test(`gets the lock from a try that was aborted during its second request, if its release ${how}`, async () => {
      await duringOutage(() => tries(1), loseReply);
      const acquires: Fate[] = [pass, (send) => send().then(() => never)];
      fates.acquire = (send) => (acquires.shift() ?? pass)(send);
      const controller = new AbortController();
      const aborted = tryAcquire(store, 'x', { signal: controller.signal });
      await clock.eventually('the try asks again', () => acquires.length === 0);
      fates.release = release;
      controller.abort();
      await assert.rejects(aborted, { name: 'AbortError' });
      await clock.advance(after);
      fates = {};
      assert.ok(await tryNow());
    });
  }

  test('sends one request beside an aborted try whose prompt grant has come after its release', async () => {
    const releases = [pass];
    fates = { acquire: arriveAfter(20), release: (send) => (releases.shift() ?? hang)(send) };
    const controller = new AbortController();
    const aborted = tryAcquire(store, 'x', { signal: controller.signal });
    controller.abort();
    await assert.rejects(aborted, { name: 'AbortError' });
    await clock.advance(30);
    assert.equal(await tryNow(), null);
    assert.equal(count('acquire'), 2);
  });

  test('gets the lock from an aborted try whose reply has stalled', async () => {
    const releases = [hang];
    fates = {
      acquire: (send) => send().then(() => never),
      release: (send) => (releases.shift() ?? pass)(send),
    };
    const controller = new AbortController();
    const aborted = tryAcquire(store, 'x', { signal: controller.signal });
    controller.abort();
    await assert.rejects(aborted, { name: 'AbortError' });
    await clock.advance(300);
    fates.acquire = pass;
    assert.ok(await tryNow());
  });

  test("does not wait for another tenant's database", async () => {
    const tenant = new AsyncLocalStorage<string>();
    await holdElsewhere();
    await duringOutage(() => tenant.run('down', tries, 1));
    fates.release = (send) => (tenant.getStore() === 'down' ? never : send());
    assert.equal(await tryNow(), null);
  });
});

test('once runs a period whose lock a failed attempt has taken, even with a longer ttl', async () => {
  const run = (ttl?: number) => once(store, 'x', '2026-11-24T05', () => 1, { ttl });
  let attempts = 0;
  await duringOutage(
    () => [run()],
    (send) => (++attempts === 1 ? send() : loseReply(send)),
  );
  assert.deepEqual(await clock.passing(run(10_000)), { ran: true, value: 1 });
});

test("once does not wait for another process's long run because of its own failed attempt", async () => {
  const run = () => once(store, 'x', '2026-11-24T05', () => 1, { ttl: 30_000 });
  await holdElsewhere(periodLock('x', '2026-11-24T05'));
  let attempts = 0;
  await duringOutage(
    () => [run()],
    (send) => (++attempts === 1 ? send() : fail(send)),
  );
  const start = clock.monotonic();
  assert.deepEqual(await clock.passing(run()), { ran: false, reason: 'held' });
  assert.equal(clock.monotonic(), start);
});

for (const [how, release] of Object.entries({ fails: fail, hangs: hang })) {
  describe(`while the release of an earlier request ${how}`, () => {
    beforeEach(() => Object.assign(store, { ttl: 30_000, maxAttemptsInFlight: 100 }));

    test('acquireAll waits for a lock that it has tried together with others', async () => {
      await duringOutage(() => tries(1, 'c'), loseReply);
      fates.release = release;
      assert.ok(await clock.passing(acquireAll(store, [...'abc'])));
    });

    test('once waits for the lock of its period', async () => {
      const { acquire: send } = store;
      const run = () => once(store, 'x', '2026-11-24T05', () => 1);
      store.acquire = (name, ...rest) =>
        (name === 'x' ? pass : loseReply)(() => send(name, ...rest));
      const [leftover, { release: sendRelease }] = [new Set<string>(), store];
      store.release = (name, token) => {
        if (name !== 'x' && leftover.size === 0) leftover.add(token);
        return (leftover.has(token) ? release : pass)(() => sendRelease(name, token));
      };
      await assert.rejects(run(), StoreError);
      store.acquire = send;
      assert.deepEqual(await clock.passing(run()), { ran: true, value: 1 });
    });
  });
}

describe('the releases of refused tries', () => {
  /** Tries the locks together, and resolves to how many releases were in flight at most. */
  async function mostInFlight(names: string[]): Promise<number> {
    let [inFlight, most] = [0, 0];
    fates.release = async (send) => {
      most = Math.max(most, ++inFlight);
      await pause(1);
      inFlight -= 1;
      return send();
    };
    for (const outcome of await clock.passing(Promise.all(names.flatMap((name) => tries(3, name)))))
      assert.equal(outcome, null);
    return most;
  }

  test('are shared by the callers of a lock, and are 20 at most', async () => {
    await holdElsewhere();
    await duringOutage(() => tries(200));
    assert.equal(await mostInFlight(['x']), 20);
  });

  test('are only one for each further lock while 20 are in flight', async () => {
    const names = [...'abcde'];
    for (const name of names) await holdElsewhere(name);
    await duringOutage(() => names.flatMap((name) => tries(20, name)));
    assert.equal(await mostInFlight(names), 24);
  });
});

describe('a wait', () => {
  test('gets the lock after a failed release, without a pause', async () => {
    const lease = await acquire(store, 'x');
    await duringOutage(() => [lease.release()]);
    const start = clock.monotonic();
    assert.ok(await clock.passing(acquire(store, 'x')));
    assert.equal(clock.monotonic(), start);
  });

  test('does not say "held" if it ends between that release and the next answer', async () => {
    await duringOutage(() => tries(1), loseReply);
    fates.acquire = arriveAfter(60);
    await assert.rejects(clock.passing(acquire(store, 'x', { wait: 100 })), StoreError);
  });

  describe('with waitForStore does not say "held"', () => {
    const waitFor = (wait: number) =>
      clock.passing(acquire(store, 'x', { wait, waitForStore: true }));
    const inDoubt = /^StoreError: .*a request that has failed may still hold it$/;
    const answerAfter =
      (ms: number): Fate =>
      (send) =>
        send().finally(() => pause(ms));

    test('if a background release has freed the lock while the refusal was on its way', async () => {
      fates = { acquire: loseReply, release: arriveAfter(10) };
      await assert.rejects(tryAcquire(store, 'x'), StoreError);
      fates.acquire = answerAfter(60);
      await assert.rejects(waitFor(100), inDoubt);
    });

    test('if the store has granted the lock to an earlier wait that had failed', async () => {
      fates = { acquire: answerAfter(2_000), release: arriveAfter(10) };
      await assert.rejects(waitFor(1_000), StoreError);
      await assert.rejects(waitFor(1_500), StoreError);
    });
  });

  test('says "held" on a busy lock whose grant has come too late for the caller before it', async () => {
    await memory.acquire('x', thief, 150);
    fates = { acquire: arriveAfter(100), release: arriveAfter(100) };
    const waits = [160, 250].map((wait) => acquire(store, 'x', { wait, waitForStore: true }));
    await clock.passing(
      Promise.all(waits.map((each) => assert.rejects(each, AcquireTimeoutError))),
    );
    assert.equal(count('release'), 1);
  });

  test('says "held" on an overloaded lock if a busy pool delays each request by over a second', async () => {
    fates = { acquire: arriveAfter(1_200), release: arriveAfter(1_200) };
    const calls = Array.from({ length: 80 }, async (_, index) => {
      await pause(200 * index);
      return locked(store, 'x', () => pause(5), { wait: 3_000 });
    });
    const outcomes = await clock.passing(Promise.all(calls));
    assert.ok(outcomes.filter(({ ran }) => !ran).length > 60);
  });

  for (const waitForStore of [false, true]) {
    test(`says "held" on an overloaded lock of a healthy store, with waitForStore: ${waitForStore}`, async () => {
      fates = { acquire: arriveAfter(10), release: arriveAfter(10) };
      const calls = Array.from({ length: 400 }, async (_, index) => {
        await pause(5 * index);
        return locked(store, 'x', () => pause(5), { wait: 500, waitForStore });
      });
      const outcomes = await clock.passing(Promise.all(calls));
      assert.ok(outcomes.filter(({ ran }) => !ran).length > 200);
    });
  }

  for (const [how, release] of Object.entries({ fails: fail, hangs: hang })) {
    test(`goes on until the lock has expired if the release ${how}`, async () => {
      await duringOutage(() => [tryAcquire(store, 'x', { ttl: 30_000 })], loseReply);
      fates.release = release;
      assert.ok(await clock.passing(acquire(store, 'x')));
    });
  }

  test('is not woken by releases that free nothing', async () => {
    await holdElsewhere();
    await duringOutage(() => tries(1_000));
    await assert.rejects(clock.passing(acquire(store, 'x', { wait: 100 })), AcquireTimeoutError);
    assert.ok(count('acquire') < 15, `it has asked ${count('acquire')} times`);
  });
});

describe('background releases', () => {
  async function abandonLocks(release: Fate): Promise<void> {
    fates = { acquire: fail, release };
    await Promise.allSettled(tries(3));
    await clock.advance(1);
  }

  test('keep the process alive while the first ones are in flight', async () => {
    await abandonLocks(hang);
    assert.ok(clock.keepsProcessAlive);
  });

  test('stop keeping the process alive after failing for a timeout', async () => {
    await abandonLocks(hang);
    await clock.advance(5_100);
    for (let second = 0; second < 60; second++) {
      assert.equal(clock.keepsProcessAlive, false);
      await clock.advance(1_000);
    }
    assert.ok(count('release') > 10, 'they go on');
  });
});

test('a wait that ends while a release of this process keeps failing is not told "held"', async () => {
  const wait = () => locked(store, 'report', () => {}, { wait: '3s' });
  const lease = await clock.passing(acquire(store, 'report', { ttl: '2m' }));
  const earlier = assert.rejects(wait(), StoreError);
  fates.release = fail;
  await assert.rejects(clock.passing(lease.release()), StoreError);
  await clock.passing(earlier);
  await assert.rejects(clock.passing(wait()), StoreError);
});
