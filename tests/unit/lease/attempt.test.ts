/** The release of attempts whose caller has left. `api/all-together.test.ts` has the cases of `acquireAll`. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { releaseStrays } from '../../../src/api/all/strays.js';
import { pause } from '../../../src/base/clock.js';
import { withdrawn } from '../../../src/lease/admission.js';
import { attempt } from '../../../src/lease/attempt.js';
import { HeldLease } from '../../../src/lease/lease.js';
import { leaseOptions, resolveOptions } from '../../../src/lease/options.js';
import { LockRequest } from '../../../src/lease/request.js';
import { MemoryStore } from '../../../src/stores/memory/index.js';
import { thief } from '../../../src/testing/fixture.js';
import { useFakeClock } from '../../support/fake-clock.js';

const clock = useFakeClock();

test('the token of an attempt that was never sent is not released', async () => {
  const store = new MemoryStore();
  await store.acquire('import', thief, 60_000);
  const request = new LockRequest({ store, name: 'import' }, thief, { ttl: 1, timeout: 1_000 });
  const answer = Promise.reject(withdrawn);
  assert.equal(await releaseStrays({ request, answer }, undefined), false);
  assert.equal(await store.release('import', thief), true);
});

async function grantedStray(store: MemoryStore) {
  const options = resolveOptions(store, 'import', {}, leaseOptions);
  const requests: LockRequest[] = [];
  const onRequest = (request: LockRequest) => requests.push(request);
  const answer = attempt({ store, name: 'import' }, options, { onRequest });
  const [request] = requests;
  const lease = await answer;
  assert.ok(request && lease instanceof HeldLease, 'the lock should have been free');
  return { request, answer, lease };
}

test('a lease that nobody has taken yet ends together with its lock', async () => {
  const store = new MemoryStore();
  const stray = await grantedStray(store);
  assert.equal(await releaseStrays(stray, undefined), true);
  assert.equal(stray.lease.held, false);
  assert.equal((await store.acquire('import', thief, 1_000)).granted, true);
});

test('a release in flight is neither overtaken nor repeated', async (t) => {
  const store = new MemoryStore();
  const stray = await grantedStray(store);
  const release = store.release.bind(store);
  const slowly: typeof release = (...request) => pause(100).then(() => release(...request));
  const { mock } = t.mock.method(store, 'release');
  mock.mockImplementationOnce(slowly);
  const both = Promise.all([stray.lease.release(), releaseStrays(stray, undefined)]);
  assert.deepEqual(await clock.passing(both), [true, true]);
  assert.equal(mock.callCount(), 1);
});
