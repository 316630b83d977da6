/** MongoStore with clients that have other settings than by default. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { acquire, once, tryAcquire } from 'dlock-js';
import { MongoStore } from 'dlock-js/mongodb';
import { MongoClient, type MongoClientOptions } from 'mongodb';
import { eventually } from '../../../../src/testing/fixture.js';
import { startMongodb, withoutMongodb } from '../../../support/servers/mongodb.js';

const clientSettings: MongoClientOptions[] = [
  { useBigInt64: true },
  { promoteLongs: false },
  { promoteValues: false },
  { raw: true },
  { readConcernLevel: 'local' },
];

test('clients with other types or another read concern than by default work as well', {
  skip: withoutMongodb,
}, async () => {
  await using server = await startMongodb();
  for (const settings of clientSettings) {
    await using client = new MongoClient(server.url, settings);
    const store = new MongoStore(client.db().collection('locks'));
    const lease = await acquire(store, 'import');
    assert.ok(Number.isSafeInteger(lease.fence));
    await lease.extend();
    assert.equal(await tryAcquire(store, 'import'), null);
    await lease.release();
    const shared = await acquire(store, 'import', { limit: 2 });
    assert.ok(Number(shared.fence) > Number(lease.fence));
    await shared.extend();
    let wakes = 0;
    await using _watch = await store.watch('import', () => (wakes += 1));
    await shared.release();
    await eventually('the change stream reports the release', () => wakes > 0);
    const run = await once(store, 'report', JSON.stringify(settings), (_lease, run) =>
      client.withSession((session) =>
        session.withTransaction(() => run.recordIn(store.transactionOf(session))),
      ),
    );
    assert.equal(run.ran, true);
  }
});
