/** The releases for a server that hangs do not hold up those for a server that answers, as in a cluster. */

import assert from 'node:assert/strict';
import { AsyncLocalStorage } from 'node:async_hooks';
import { beforeEach, test } from 'node:test';
import { Claim } from '../../../src/claim/claim.js';
import { acquire, type LockStore, settled, tryAcquire, tryAcquireAll } from '../../../src/index.js';
import { lockOf } from '../../../src/session/session.js';
import { MemoryStore } from '../../../src/stores/memory/index.js';
import { isFree, thief } from '../../../src/testing/fixture.js';
import { useFakeClock } from '../../support/fake-clock.js';
import { type Fate, fail, hang, pass, replyAfter } from '../../support/fates.js';
import { collectGarbage } from '../../support/gc.js';

const clock = useFakeClock();
let memory: MemoryStore;
let store: LockStore;
/** What becomes of the requests for the locks whose names begin with `sick`, and of the others. */
let fates: Record<'sick' | 'acquire' | 'release', Fate>;
/** The releases that were sent for the other locks. */
let releases: string[];

beforeEach(() => {
  memory = new MemoryStore();
  fates = { sick: hang, acquire: replyAfter(10), release: pass };
  releases = [];
  store = {
    ttl: 600_000,
    acquire: (name, ...rest) =>
      fates[name.startsWith('sick') ? 'sick' : 'acquire'](() => memory.acquire(name, ...rest)),
    extend: (name, token, ttl) => memory.extend(name, token, ttl),
    release(name, ...rest) {
      if (name.startsWith('sick')) return fates.sick(async () => false);
      releases.push(name);
      return fates.release(() => memory.release(name, ...rest));
    },
  };
});

const namesLike = (name: string, length: number) =>
  Array.from({ length }, (_, index) => `${name} ${index}`);

async function fillLine(): Promise<void> {
  const tries = namesLike('sick', 100).map((name) => assert.rejects(tryAcquire(store, name)));
  await clock.passing(Promise.all(tries));
  await clock.advance(1_000);
}

/** Aborts the tries before their answers, and waits for those. */
async function abortTries(names: string[]): Promise<void> {
  const abort = new AbortController();
  const tries = names.map((name) =>
    assert.rejects(tryAcquire(store, name, { signal: abort.signal })),
  );
  await clock.advance(5);
  abort.abort();
  await Promise.all(tries);
  await clock.advance(10);
}

for (const [what, fate] of Object.entries({ hang, fail })) {
  test(`an aborted try frees its lock at once while the releases ahead ${what}`, async () => {
    fates.sick = fate;
    await fillLine();
    await abortTries(['x']);
    assert.ok(await isFree(memory, 'x'));
  });
}

test('an aborted try frees its lock within half a second, whenever the line has last moved', async () => {
  await fillLine();
  // This covers two rounds of releases that time out.
  for (const name of namesLike('x', 120)) {
    await abortTries([name]);
    await clock.advance(85);
  }
  await clock.advance(400);
  for (const name of namesLike('x', 120)) assert.ok(await isFree(memory, name), name);
});

test('a grant that comes after its timeout is released at once', async () => {
  await fillLine();
  fates.acquire = replyAfter(5_500);
  await clock.passing(assert.rejects(tryAcquire(store, 'x')));
  await clock.advance(500);
  assert.deepEqual(releases, ['x']);
});

test('the locks of a refused tryAcquireAll are released 20 at a time, while the releases after failures hang', async () => {
  await fillLine();
  await memory.acquire('z', thief, 600_000);
  fates.release = replyAfter(100);
  assert.equal(await clock.passing(tryAcquireAll(store, [...namesLike('x', 50), 'z'])), null);
  await clock.advance(50);
  assert.equal(releases.length, 20);
  await clock.advance(200);
  assert.equal(releases.length, 50);
});

for (const places of [1, 60]) {
  test(`a refused tryAcquireAll frees its locks within a second, beside ${places} places whose releases hang`, async () => {
    await fillLine();
    const terms = { ttl: 600_000, timeout: 5_000, limit: 1 };
    for (const name of namesLike('sick place', places))
      Claim.heir(lockOf(store, name), terms, 600_000).abandon();
    // A single release has just timed out by then.
    if (places === 1) await clock.advance(5_005);
    await memory.acquire('z', thief, 600_000);
    assert.equal(await clock.passing(tryAcquireAll(store, ['x', 'z'])), null);
    await clock.advance(1_000);
    assert.ok(await isFree(memory, 'x'));
  });
}

for (const [what, fate] of Object.entries({ hang, fail })) {
  test(`most releases for 2,000 places are not sent while releases ${what}`, async () => {
    fates.release = fate;
    const terms = { ttl: 600_000, timeout: 1_000, limit: 1 };
    for (const name of namesLike('place', 2_000))
      Claim.heir(lockOf(store, name), terms, 600_000).abandon();
    await clock.advance(2_500);
    assert.ok(releases.length < 400, `${releases.length}`);
    assert.equal(clock.keepsProcessAlive, false);
  });
}

test('one failed release does not hold back those for other places, since a short script may exit next', async () => {
  fates.sick = fail;
  const terms = { ttl: 600_000, timeout: 5_000, limit: 1 };
  for (const name of ['sick place', ...namesLike('place', 9)]) {
    Claim.heir(lockOf(store, name), terms, 600_000).abandon();
    await clock.advance(1);
  }
  assert.equal(releases.length, 9);
});

test('the releases of untaken grants leave room for renewals', async () => {
  store = { ...store, maxAttemptsInFlight: 3 };
  fates.release = replyAfter(1_000);
  const calls = namesLike('x', 30).map((name) => acquire(store, name, { wait: 5 }));
  await clock.passing(Promise.allSettled(calls));
  for (const name of namesLike('y', 30)) {
    acquire(store, name, { wait: 5 }).catch(() => {});
    await clock.advance(20);
  }
  assert.equal(releases.length, 3);
});

test('an aborted try sends two releases at most', async () => {
  fates.release = replyAfter(10);
  await abortTries(namesLike('x', 200));
  await clock.passing(settled(store));
  // One release goes before the answer, and one after it.
  for (const name of new Set(releases))
    assert.ok(releases.filter((each) => each === name).length <= 2, name);
});

test('a line that stays full does not keep the requests that it has released', async (t) => {
  const context = new AsyncLocalStorage<object>();
  t.after(() => context.disable());
  const values: WeakRef<object>[] = [];
  const abortTry = (name: string) => {
    const value = {};
    values.push(new WeakRef(value));
    return context.run(value, () => abortTries([name]));
  };
  fates.release = replyAfter(200);
  // Each try needs two releases, and the line sends only 1.5 in the time of a try.
  for (const name of namesLike('x', 400)) await abortTry(name);
  collectGarbage();
  const kept = values.slice(50, 100).filter((each) => each.deref());
  assert.equal(kept.length, 0);
  await clock.passing(settled(store));
});

test('the release for a failed attempt waits in line', async () => {
  await fillLine();
  fates.acquire = fail;
  await clock.passing(assert.rejects(tryAcquire(store, 'x')));
  await clock.advance(100);
  assert.deepEqual(releases, []);
});
