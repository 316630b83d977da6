/** A store learns how many locks the process holds or waits for. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { acquire, tryAcquire } from 'dlock-js';
import { MemoryStore } from 'dlock-js/memory';
import { QuorumStore } from 'dlock-js/quorum';
import { permanent } from '../../../src/open/backend.js';
import { ManagedStore } from '../../../src/open/managed-store.js';
import { eventually } from '../../../src/testing/fixture.js';

test('a member of an opened quorum counts leases and waits, but no refused try', async () => {
  let locks = 0;
  const countLocks = (change: number) => {
    locks += change;
  };
  const member = Object.assign(new MemoryStore(), { dlockInternals: { hints: { countLocks } } });
  await member.acquire('taken', 'rival', 600_000);
  await using store = new ManagedStore(permanent({ store: new QuorumStore([member]) }));
  assert.equal(await tryAcquire(store, 'taken'), null);
  assert.equal(locks, 0);
  const lease = await acquire(store, 'free');
  const stop = new AbortController();
  const aborted = assert.rejects(acquire(store, 'taken', { signal: stop.signal }));
  await eventually('both count', () => locks === 2);
  stop.abort();
  await Promise.all([aborted, lease.release()]);
  await eventually('neither counts', () => locks === 0);
});
