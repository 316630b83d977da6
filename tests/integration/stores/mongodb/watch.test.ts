/** MongoStore wakes watchers that have no place in the queue, such as the callers of a QuorumStore. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { acquire, tryAcquire } from 'dlock-js';
import { MongoStore } from 'dlock-js/mongodb';
import { MongoClient } from 'mongodb';
import { eventually } from '../../../../src/testing/fixture.js';
import { startMongodb, withoutMongodb } from '../../../support/servers/mongodb.js';

test('a watcher that is refused again is woken again', { skip: withoutMongodb }, async () => {
  await using server = await startMongodb();
  await using client = new MongoClient(server.url);
  const open = () => new MongoStore(client.db().collection('locks'));
  const [store, other] = [open(), open()];
  for (const limit of [1, 2]) {
    const lock = `limit ${limit}`;
    let wakes = 0;
    await using _watch = await store.watch(lock, () => (wakes += 1));
    for (const release of ['first', 'second', 'third']) {
      const lease = await acquire(other, lock);
      assert.equal(await tryAcquire(store, lock, { limit }), null);
      const before = wakes;
      await lease.release();
      await eventually(`${lock}: the ${release} release wakes it`, () => wakes > before, 5_000);
    }
  }
});
