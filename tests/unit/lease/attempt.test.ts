/** The release of attempts whose caller has left. `api/all-together.test.ts` has the cases of `acquireAll`. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { pause } from '../../../src/base/time/clock.js';
import { LockAttempt } from '../../../src/lease/attempt.js';
import { HeldLease } from '../../../src/lease/lease.js';
import { leaseOptions, resolveOptions } from '../../../src/lease/options.js';
import { LockRequest } from '../../../src/requests/request.js';
import { withdrawn } from '../../../src/session/admission.js';
import { lockOf } from '../../../src/session/session.js';
import { MemoryStore } from '../../../src/stores/memory/index.js';
import { thief } from '../../../src/testing/fixture.js';
import { useFakeClock } from '../../support/fake-clock.js';

const clock = useFakeClock();

test('the token of an attempt that was never sent is not released', async () => {
  const store = Object.assign(new MemoryStore(), { maxAttemptsInFlight: 1 });
  await store.acquire('import', thief, 60_000);
  const place = new LockRequest(lockOf(store, 'import'), thief, { ttl: 1, timeout: 1_000 });
  const options = resolveOptions(store, 'import', {}, leaseOptions);
  const earlier = new LockAttempt(place, options);
  const attempt = new LockAttempt(place, options, { place, isWanted: () => false });
  await Promise.all([
    earlier.answer,
    assert.rejects(attempt.answer, (error) => error === withdrawn),
  ]);
  assert.equal(await attempt.ensureReleased(), false);
  assert.equal(await store.release('import', thief), true);
});

async function grantedAttempt(store: MemoryStore) {
  const options = resolveOptions(store, 'import', {}, leaseOptions);
  const attempt = new LockAttempt(lockOf(store, 'import'), options);
  const lease = await attempt.answer;
  assert.ok(lease instanceof HeldLease, 'the lock should have been free');
  return { attempt, lease };
}

test('a lease that nobody has taken yet ends together with its lock', async () => {
  const store = new MemoryStore();
  const { attempt, lease } = await grantedAttempt(store);
  assert.equal(await attempt.ensureReleased(), true);
  assert.equal(lease.held, false);
  assert.equal((await store.acquire('import', thief, 1_000)).granted, true);
});

test('a release in flight is neither overtaken nor repeated', async (t) => {
  const store = new MemoryStore();
  const { attempt, lease } = await grantedAttempt(store);
  const release = store.release.bind(store);
  const slowly: typeof release = (...request) => pause(100).then(() => release(...request));
  const { mock } = t.mock.method(store, 'release');
  mock.mockImplementationOnce(slowly);
  const both = Promise.all([lease.release(), attempt.ensureReleased()]);
  assert.deepEqual(await clock.passing(both), [true, true]);
  assert.equal(mock.callCount(), 1);
});
