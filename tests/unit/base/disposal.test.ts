/** `await using` on the stores without a client, and with one of its two awaits missing. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import {
  acquire,
  acquireAll,
  adopt,
  type Lease,
  type Leases,
  tryAcquire,
  tryAcquireAll,
} from '../../../src/index.js';
import { openStore } from '../../../src/open/index.js';
import { schedule } from '../../../src/schedule/index.js';
import { EtcdStore } from '../../../src/stores/etcd/index.js';
import { FileStore } from '../../../src/stores/file/index.js';
import { MemoryStore } from '../../../src/stores/memory/index.js';
import { QuorumStore } from '../../../src/stores/quorum/index.js';
import { eventually } from '../../../src/testing/fixture.js';
import { temporaryDirectory } from '../../support/servers/directories.js';
import { rememberWarnings } from '../../support/warnings.js';

const warnings = rememberWarnings();
const store = new MemoryStore();

async function isFree(): Promise<boolean> {
  await using lease = await tryAcquire(store, 'a');
  return lease !== null;
}

test('a store that has nothing to close can be declared with using and await using', async () => {
  for (const each of [new MemoryStore(), new FileStore(temporaryDirectory())]) {
    {
      await using _first = each;
      using _second = each;
    }
    await using lease = await tryAcquire(each, 'a');
    assert.ok(lease);
  }
  await using _first = new EtcdStore('http://127.0.0.1:1');
  using _second = new EtcdStore('http://127.0.0.1:1');
});

test('await using on a quorum closes the members that can be closed', async () => {
  const opened = await openStore('memory:');
  const { acquire, extend, release } = await openStore('memory:');
  {
    await using quorum = new QuorumStore([opened, new MemoryStore(), { acquire, extend, release }]);
    await using lease = await tryAcquire(quorum, 'a');
    assert.ok(lease);
  }
  await assert.rejects(tryAcquire(opened, 'a'), /closed/);
});

test('a plain using frees what it has declared, and warns once', async () => {
  for (const take of [() => acquire(store, 'a'), () => acquireAll(store, ['a', 'b'])]) {
    {
      // @ts-expect-error The compiler refuses the mistake.
      using _ = await take();
      assert.equal(await isFree(), false);
    }
    await eventually('the lock is free', isFree);
  }
  const opened = await openStore('memory:');
  const member = await openStore('memory:');
  const job = schedule(store, 'job', '1y', () => {});
  for (const resource of [opened, new QuorumStore([member]), job]) {
    // @ts-expect-error
    using _ = resource;
  }
  await setImmediate();
  assert.equal(job.next, undefined);
  for (const closed of [opened, member]) await assert.rejects(tryAcquire(closed, 'a'), /closed/);
  assert.deepEqual(
    warnings.map(({ code }) => code),
    ['DLOCK_MISSING_AWAIT'],
  );
  assert.match(`${warnings[0]?.message}`, /write "await using"/);
});

/** Declares a promise, where its value was meant. */
async function declare(promise: Promise<unknown>): Promise<void> {
  // @ts-expect-error The compiler refuses the mistake.
  await using _ = promise;
  assert.fail('the block runs');
}

const missingAwait = /^TypeError: .* an await is missing before the call/;

for (const [name, take] of Object.entries({
  tryAcquire: () => tryAcquire(store, 'a'),
  acquire: () => acquire(store, 'a'),
  tryAcquireAll: () => tryAcquireAll(store, ['a', 'b']),
  acquireAll: () => acquireAll(store, ['a', 'b']),
})) {
  test(`without an await before ${name}, the block does not run, and the lock becomes free`, async () => {
    const taking: Promise<Lease | Leases | null> = take();
    await assert.rejects(declare(taking), missingAwait);
    assert.ok(await taking, 'the lock was granted');
    await eventually('the lock is free', isFree);
  });
}

test('the same holds for adopt and openStore, and a failure of the call is no unhandled rejection', async () => {
  const ticket = (await acquire(store, 'a')).handOver();
  await assert.rejects(declare(adopt(store, ticket)), missingAwait);
  await eventually('the lock is free', isFree);
  const opening = openStore('memory:');
  await assert.rejects(declare(opening), missingAwait);
  await setImmediate();
  await assert.rejects(tryAcquire(await opening, 'a'), /closed/);
  await assert.rejects(declare(openStore('')), missingAwait);
  await setImmediate();
});
