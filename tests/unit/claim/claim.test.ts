/** A grant becomes a lease only if a caller takes it. Otherwise it is released. */

import assert from 'node:assert/strict';
import { beforeEach, type TestContext, test } from 'node:test';
import { pause } from '../../../src/base/time/clock.js';
import { Claim } from '../../../src/claim/claim.js';
import {
  AcquireTimeoutError,
  acquire,
  StoreError,
  settled,
  subscribe,
  tryAcquire,
} from '../../../src/index.js';
import { withdrawn } from '../../../src/session/load/admission.js';
import { lockOf } from '../../../src/session/session.js';
import { MemoryStore } from '../../../src/stores/memory/index.js';
import { isFree, thief } from '../../../src/testing/fixture.js';
import { answeredAfter, DistantStore, roundTrip } from '../../support/distant-store.js';
import { useFakeClock } from '../../support/fake-clock.js';

const clock = useFakeClock();
let memory: MemoryStore;
let store: DistantStore;
beforeEach(() => {
  memory = new MemoryStore();
  store = new DistantStore(memory);
});

const newClaim = (name = 'import') =>
  new Claim(lockOf(store, name), { ttl: 30_000, timeout: 5_000, limit: 1 });

function leaseEvents(t: TestContext): string[] {
  const events: string[] = [];
  for (const event of ['granted', 'released', 'lost'] as const)
    t.after(subscribe(event, () => events.push(event)));
  return events;
}

test('the grant for a caller that has left is released, and publishes no event of a lease', async (t) => {
  const events = leaseEvents(t);
  store.fates.import = answeredAfter(100);
  await clock.passing(assert.rejects(acquire(store, 'import', { wait: 50, minHold: 9_000 })));
  assert.equal((await memory.acquire('import', thief, 1)).granted, false);
  await clock.passing(settled(store));
  assert.deepEqual(events, []);
  assert.ok(await isFree(memory, 'import'));
});

test('a grant that comes after its ttl is released, and publishes no event of a lease', async (t) => {
  const events = leaseEvents(t);
  const { mock } = t.mock.method(store, 'release');
  store.fates.import = answeredAfter(100);
  const late = tryAcquire(store, 'import', { ttl: 50 });
  await clock.passing(assert.rejects(late, /only after its ttl of 50 milliseconds/));
  await clock.passing(settled(store));
  assert.deepEqual([events, mock.callCount()], [[], 1]);
});

test('the next caller does not overtake the release of such a grant', async () => {
  Object.assign(store, { ordered: false, watch: undefined });
  const { release } = store;
  store.release = (...request) => pause(50).then(() => release.apply(store, request));
  store.fates[0] = answeredAfter(100);
  const first = assert.rejects(acquire(store, 'import', { wait: 50 }));
  await clock.passing(Promise.all([first, acquire(store, 'import')]));
  assert.equal(store.refusals, 0);
});

test('on a distant store, such a grant counts as "held" for the next caller', async () => {
  store.fates.import = answeredAfter(300);
  const abort = new AbortController();
  const first = assert.rejects(acquire(store, 'import', { signal: abort.signal }));
  const second = assert.rejects(acquire(store, 'import', { wait: 450 }), AcquireTimeoutError);
  abort.abort();
  await clock.passing(Promise.all([first, second]));
});

test('a slow grant for an aborted wait does not count as "held", although that wait has met a holder', async () => {
  Object.assign(store, { watch: undefined });
  await memory.acquire('import', thief, 15);
  store.fates[1] = store.fates[2] = answeredAfter(1_400);
  const abort = new AbortController();
  const first = assert.rejects(acquire(store, 'import', { signal: abort.signal }));
  await clock.advance(1_000);
  abort.abort();
  await clock.passing(
    Promise.all([first, assert.rejects(acquire(store, 'import', { wait: 700 }), StoreError)]),
  );
});

test('a listener that aborts the wait at its grant does not cost the caller its lease', async (t) => {
  const abort = new AbortController();
  t.after(subscribe('granted', () => abort.abort()));
  const lease = await clock.passing(acquire(store, 'import', { signal: abort.signal }));
  assert.ok(lease.held);
});

test('a claim that is abandoned while it asks sends one release, and only after a grant', async (t) => {
  await memory.acquire('held', thief, 60_000);
  const { mock } = t.mock.method(store, 'release');
  for (const claim of [newClaim('held'), newClaim('free')]) {
    void claim.ask();
    claim.abandon();
    claim.abandon();
  }
  await clock.advance(roundTrip - 1);
  assert.equal(mock.callCount(), 0);
  await clock.passing(settled(store));
  assert.deepEqual(
    mock.calls.map((call) => call.arguments[0]),
    ['free'],
  );
});

test('a claim that a caller has taken cannot be abandoned, even while its lock outlasts the lease', async () => {
  const claim = newClaim();
  await clock.passing(claim.ask());
  claim.take(() => 'a lease');
  claim.abandon({ isSuspect: true });
  await clock.passing(claim.releaseAfter(1_000, 5_000));
  claim.ensureFree({ after: 1_000 });
  claim.abandon();
  await clock.advance(500);
  assert.equal(await isFree(memory, 'import'), false);
});

test('an abandoned grant cannot be taken', async () => {
  const claim = newClaim();
  await clock.passing(claim.ask());
  claim.abandon();
  assert.throws(() => claim.take(() => 'a lease'), /abandoned has no grant/);
});

test('a place stays for the next caller if an attempt is withdrawn before it is sent', async () => {
  store.maxAttemptsInFlight = 1;
  await memory.acquire('import', thief, 60_000);
  const claim = newClaim();
  await clock.passing(claim.ask({ patience: 2_000 }));
  const other = tryAcquire(store, 'other');
  const again = claim.ask({ patience: 2_000, isWanted: () => false });
  await clock.passing(Promise.all([other, assert.rejects(again, (error) => error === withdrawn)]));
  assert.equal(claim.state, 'queued');
  await memory.release('import', thief);
  assert.equal(await isFree(memory, 'import'), false);
  assert.ok((await clock.passing(claim.ask({ patience: 2_000 }))).granted);
});
