/** MongoStore and `--break`, if a document changes between a read and a swap, or the index deletes it. */
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { after, afterEach, beforeEach, mock, test } from 'node:test';
import { indexes, MongoStore } from 'dlock-js/mongodb';
import { MongoClient } from 'mongodb';
import { brokenToken, doneToken } from '../../../../src/base/token-format.js';
import { inspectMongo } from '../../../../src/stores/mongodb/inspect.js';
import { holderOf } from '../../../../src/stores/shared/inspect.js';
import { assertTaken, eventually, thief } from '../../../../src/testing/fixture.js';
import { startMongodb, withoutMongodb } from '../../../support/servers/mongodb.js';
import { day } from '../../../support/wall-clock.js';

const minute = 60_000;
const [holder, waiter] = ['a'.repeat(32), 'b'.repeat(32)];
/** A fence that is ahead of the clock, so that the next one is larger by exactly one. */
const ahead = (Date.now() + day) * 1_000;

if (withoutMongodb) test('MongoStore', { skip: withoutMongodb });
else await testRaces();

async function testRaces(): Promise<void> {
  const server = await startMongodb();
  const client = new MongoClient(server.url);
  after(async () => {
    await client.close();
    await server[Symbol.asyncDispose]();
  });
  const collection = () => client.db().collection('locks');
  const locks = client.db().collection<{ _id: string; [field: string]: unknown }>('locks');
  /** Only `store` uses this object, so a test can intercept its requests. */
  const raced = collection();
  const store = new MongoStore(raced, { timeout: minute });
  const other = new MongoStore(locks, { timeout: minute });

  let _id: string;
  beforeEach(() => {
    _id = randomUUID();
  });
  afterEach(() => mock.restoreAll());

  /** Runs `request`, and `meanwhile` between its first read and its swap. */
  async function race<T>(request: () => Promise<T>, meanwhile: () => Promise<unknown>) {
    const swaps = mock.method(raced, 'replaceOne').mock;
    swaps.mockImplementationOnce((...args) =>
      meanwhile().then(() => collection().replaceOne(...args)),
    );
    const answer = await request();
    assert.ok(swaps.callCount() > 0, 'the request has tried a swap');
    return answer;
  }

  const share = (token = holder, ttl = minute) => store.acquireShared(_id, token, ttl, 3);
  const stored = async () => Object(await locks.findOne({ _id }));
  const insertUnused = (fence = 7) =>
    locks.insertOne({ _id, fence, ends: new Date(Date.now() - 2 * day) });
  const takeFromHolder = (from = raced) =>
    inspectMongo(from as never).replace(
      _id,
      holderOf({ token: holder, expiresIn: minute }),
      brokenToken,
    );

  for (const [what, prepare] of Object.entries({ 'an old': insertUnused, 'a new': () => {} })) {
    test(`mongodb: a swap of ${what} lock fails if only the fence has changed`, async () => {
      await prepare();
      // All that a grant and its release leave behind, if they come within the millisecond of `ends`.
      const grant = () => locks.updateOne({ _id }, { $set: { fence: ahead } });
      assert.deepEqual(await race(share, grant), { granted: true, fence: ahead + 1 });
    });
  }

  test('mongodb: a swap fails if only the token has changed', async () => {
    await store.acquire(_id, holder, minute);
    await store.acquire(_id, waiter, minute, minute);
    const release = () => store.release(_id, holder);
    await race(release, () => takeFromHolder(collection()));
    assert.equal((await stored()).token, brokenToken);
  });

  test('mongodb: a swap fails if only one of the holders has changed', async () => {
    await share(holder, day);
    await share(thief);
    await race(
      () => share(waiter),
      () => other.extend(_id, thief, 10 * minute),
    );
    assert.ok((await stored()).holders[1].end > Date.now() + 5 * minute);
  });

  test('mongodb: a swap fails if only the queue has changed', async () => {
    await share();
    await race(
      () => store.extend(_id, holder, minute),
      () => other.acquire(_id, waiter, minute, minute),
    );
    assert.equal((await stored()).queue[0]?.token, waiter);
  });

  test('mongodb: a grant is written even if the same swap adds a place to the queue', async () => {
    await share();
    // The first request goes alone, and the other two wait for it and share a swap.
    const [, attempt] = await Promise.all([
      store.acquire(_id, thief, minute),
      share(thief),
      store.acquire(_id, waiter, minute, minute),
    ]);
    assert.equal(attempt.granted, true);
    assert.equal(await store.release(_id, thief), true);
  });

  test('mongodb: a waiter that takes an expired lock leaves the queue', async () => {
    await other.acquire(_id, holder, minute);
    await store.acquire(_id, waiter, minute, minute);
    await locks.updateOne({ _id }, { $set: { ends: new Date(0) } });
    assert.equal((await store.acquire(_id, waiter, minute, minute)).granted, true);
    assert.deepEqual((await stored()).queue, []);
  });

  test('mongodb: a release reserves the lock for its heir, even if nobody waits', async () => {
    await store.acquire(_id, holder, minute);
    await store.release(_id, holder, waiter);
    assert.equal((await stored()).holders?.[0].token, waiter);
  });

  test('mongodb: --break changes nothing if the lock goes to another holder after its read', async () => {
    await store.acquire(_id, holder, minute);
    const isTaken = await race(takeFromHolder, async () => {
      await other.release(_id, holder);
      await other.acquire(_id, thief, minute);
    });
    assert.deepEqual([isTaken, (await stored()).token], [false, thief]);
  });

  test('mongodb: an attempt is refused if the unused lock that it has read is deleted and taken', async () => {
    await insertUnused();
    const attempt = await race(share, async () => {
      await locks.deleteOne({ _id });
      await other.acquire(_id, thief, minute);
    });
    assert.equal(attempt.granted, false);
  });

  test('mongodb: the index keeps an unused lock that is taken after the server has chosen to delete it', async () => {
    const admin = client.db('admin');
    const isDeletionWaiting = async () => {
      const { inprog } = await admin.command({ currentOp: 1, $all: true, desc: 'TTLMonitor' });
      return inprog.some(({ writeConflicts }: { writeConflicts?: number }) => writeConflicts);
    };
    await insertUnused();
    await locks.insertOne({ _id: 'unused', fence: 7, ends: new Date(0) });
    await admin.command({ setParameter: 1, ttlMonitorEnabled: false });
    await locks.createIndexes(indexes());
    // The grant is in a transaction. So the server still finds the lock unused, and its deletion waits for the commit.
    await using session = client.startSession();
    session.startTransaction();
    mock
      .method(raced, 'findOneAndUpdate')
      .mock.mockImplementationOnce(((
        filter: object,
        update: object[],
        { writeConcern: _, ...options }: Record<string, unknown>,
      ) => locks.findOneAndUpdate(filter, update, { ...options, session })) as never);
    assert.equal((await store.acquire(_id, holder, 10 * minute)).granted, true);
    await admin.command({ setParameter: 1, ttlMonitorSleepSecs: 1 });
    await admin.command({ setParameter: 1, ttlMonitorEnabled: true });
    await eventually('the server tries to delete the lock', isDeletionWaiting, 2 * minute);
    await session.commitTransaction();
    await eventually('the server has finished', async () => !(await isDeletionWaiting()));
    await eventually(
      'the other lock is deleted',
      async () => !(await locks.findOne({ _id: 'unused' })),
    );
    await locks.dropIndexes();
    await assertTaken(other, _id);
  });

  const kinds = { exclusive: () => store.acquire(_id, holder, minute), shared: () => share() };
  for (const [kind, take] of Object.entries(kinds)) {
    test(`mongodb, ${kind}: the fence grows although the lock was deleted`, async () => {
      const first = await take();
      assert.ok(first.granted);
      await locks.deleteOne({ _id });
      await eventually('a millisecond has passed', () => Date.now() * 1_000 > Number(first.fence));
      assert.ok(Object(await take()).fence > Number(first.fence));
    });

    test(`mongodb, ${kind}: a release keeps the fence, and the day until the deletion starts anew`, async () => {
      await insertUnused(ahead);
      await take();
      assert.equal(await store.release(_id, holder), true);
      assert.ok((await stored()).ends > Date.now() - day / 2);
      assert.deepEqual(await take(), { granted: true, fence: ahead + 2 });
    });
  }

  test('mongodb: the day until the deletion of a shared lock starts when its last holder expires', async () => {
    await share(holder);
    await share(thief, 3 * day);
    await share(waiter);
    assert.ok((await stored()).ends > Date.now() + 2 * day);
  });

  test('mongodb: a process whose clock is ahead does not take a lock that is held', async () => {
    await other.acquire(_id, thief, minute);
    const { now } = Date;
    mock.method(Date, 'now', () => now() + 10 * minute);
    assert.equal((await share()).granted, false);
  });

  test('mongodb: a token that looks like the path of a field is stored as it is', async () => {
    await insertUnused();
    await store.acquire(_id, '$fence', minute);
    assert.equal((await stored()).token, '$fence');
  });

  const record = () =>
    client.withSession((session) =>
      session.withTransaction(() =>
        store.record(store.transactionOf(session), _id, holder, doneToken, 3 * day),
      ),
    );

  test('mongodb: a period that is recorded in a transaction stays done for longer than its lease', async () => {
    await store.acquire(_id, holder, minute);
    assert.equal(await record(), true);
    const { token, ends } = await stored();
    assert.ok(token === doneToken && ends > Date.now() + 2 * day);
  });

  test('mongodb: a run whose lease has expired is not recorded', async () => {
    await locks.insertOne({ _id, fence: 7, token: holder, ends: new Date(Date.now() - minute) });
    assert.equal(await record(), false);
  });
}
