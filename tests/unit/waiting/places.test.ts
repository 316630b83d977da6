/**
 * `acquireAll` releases the token of a place that the local queue has given up. If the queue used that token again, the
 * release could end the lease of another caller.
 */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { acquireOptions, resolveOptions } from '../../../src/lease/options.js';
import { lockOf } from '../../../src/session/session.js';
import { MemoryStore } from '../../../src/stores/memory/index.js';
import { thief } from '../../../src/testing/fixture.js';
import { LocalQueue } from '../../../src/waiting/local-queue.js';
import { answeredAfter, DistantStore } from '../../support/distant-store.js';
import { useFakeClock } from '../../support/fake-clock.js';

const clock = useFakeClock();

/** Two callers wait for a held lock. Resolves when the first has left. */
async function afterFirstCaller() {
  const memory = new MemoryStore();
  await memory.acquire('import', thief, 60_000);
  const store = new DistantStore(memory);
  const queue = LocalQueue.at(lockOf(store, 'import'));
  const join = (wait: number) =>
    queue.join(resolveOptions(store, 'import', { wait }, acquireOptions));
  const [first, second] = [join(500), join(2_000)];
  await clock.passing(first.outcome);
  assert.ok(first.lastAttempt);
  return { store, queue, second, attempt: first.lastAttempt };
}

test('a place is kept for the next caller', async () => {
  const { queue, attempt } = await afterFirstCaller();
  assert.equal(await queue.leavePlaceOf(attempt), false);
});

test('a place is kept while a later attempt with its token is in flight, although all callers have left', async () => {
  const { store, queue, second, attempt } = await afterFirstCaller();
  store.fates.import = answeredAfter(4_000);
  await clock.passing(second.outcome);
  assert.equal(second.lastAttempt?.request.token, attempt.request.token);
  assert.equal(await queue.leavePlaceOf(attempt), false);
});
