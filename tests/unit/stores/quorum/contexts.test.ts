/** The background work of a quorum runs in the async context of the caller that caused it. */
import assert from 'node:assert/strict';
import { AsyncLocalStorage } from 'node:async_hooks';
import { test } from 'node:test';
import { tryAcquire } from '../../../../src/api/acquire.js';
import { QuorumStore } from '../../../../src/stores/quorum/index.js';
import { altered, assertFree } from '../../../../src/testing/fixture.js';
import { settled, useFakeClock } from '../../../support/fake-clock.js';
import { collectGarbage } from '../../../support/gc.js';
import { cut } from '../../../support/scripted-store.js';
import { gated, memories, token } from './members.js';

const clock = useFakeClock();
const ttl = 3_600_000;
const caller = new AsyncLocalStorage<{ name: string }>();

/** Takes and releases a lock with the name of the caller. */
function cycle(store: QuorumStore, name: string): Promise<void> {
  return caller.run({ name }, async () => {
    const lease = await tryAcquire(store, name, { ttl });
    assert.equal(await clock.passing(lease?.release() ?? assert.fail()), true);
  });
}

test('quorum: a failed release is repeated in the context of its own caller', async () => {
  const [one, two, three] = memories(3);
  const requests: [string, string | undefined][] = [];
  let isDown = true;
  const flaky = altered(three, {
    async release(name, token) {
      requests.push([name, caller.getStore()?.name]);
      if (isDown) throw cut;
      return three.release(name, token);
    },
  });
  const store = new QuorumStore([one, two, flaky]);
  for (const name of ['a', 'b', 'c']) await cycle(store, name);
  await clock.advance(20_000);
  isDown = false;
  await clock.advance(20_000);
  assert.ok(requests.length > 6);
  for (const [name, context] of requests) assert.equal(context, name);
  for (const name of ['a', 'b', 'c']) await assertFree(three, name);
});

test('quorum: a late grant and a renewed vote are released in the context of their own caller', async () => {
  const [one, two, three] = memories(3);
  const { member, open } = gated(three, 'requests');
  const contexts: (string | undefined)[] = [];
  const heard = altered(member, {
    acquire(...request) {
      contexts.push(caller.getStore()?.name);
      return member.acquire(...request);
    },
    release(...request) {
      contexts.push(caller.getStore()?.name);
      return member.release(...request);
    },
  });
  for (const store of [one, two]) await store.acquire('import', token, ttl);
  const store = new QuorumStore([one, two, heard]);
  await caller.run({ name: 'a' }, async () => {
    assert.equal(await store.extend('import', token, ttl), true);
    await clock.passing(store.release('import', token));
  });
  open();
  await clock.advance(1_000);
  assert.ok(contexts.length >= 3);
  assert.ok(contexts.every((context) => context === 'a'));
  await assertFree(three, 'import');
});

test('quorum: background work for one caller does not keep another caller in memory', async () => {
  const [one, two, three] = memories(3);
  let failures = 3;
  const flaky = altered(three, {
    async release(name, token) {
      if (name === 'other' || failures-- > 0) throw cut;
      return three.release(name, token);
    },
  });
  const store = new QuorumStore([one, two, flaky]);
  const finish = async () => {
    const context = { name: 'finished' };
    const lease = await caller.run(context, () => tryAcquire(store, 'import', { ttl }));
    await caller.run(context, () => clock.passing(lease?.release() ?? assert.fail()));
    return new WeakRef(context);
  };
  const finished = await finish();
  await cycle(store, 'other');
  // The member takes one background release at a time, and the random pauses decide which lock gets it.
  await clock.eventually('one lock is released while the other fails', () => failures < 0, ttl / 2);
  await clock.advance(120_000);
  // Reading a WeakRef keeps its target until the end of the turn, so it is read in another turn.
  for (let round = 0; round < 5; round++) {
    collectGarbage();
    await settled();
  }
  assert.equal(finished.deref(), undefined);
  assert.ok(clock.timers.size > 0, 'the release of the other lock is still pending');
});
