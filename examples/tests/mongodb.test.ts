/** The example for MongoDB, on a replica set. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { MongoClient } from 'mongodb';
import { MongoStore } from '../../src/stores/mongodb/index.js';
import { startMongodb, withoutMongodb } from '../../tests/support/servers/mongodb.js';
import { type Report, writeReport } from '../mongodb-report.js';

test('the report is written once, and by another server if the first one fails', {
  skip: withoutMongodb,
}, async () => {
  await using server = await startMongodb();
  const clients = [1, 2, 3].map(() => new MongoClient(server.url));
  const [client] = clients as [MongoClient];
  try {
    const reports = client.db().collection<Report>('reports');
    await client
      .db()
      .collection('orders')
      .insertMany([
        { day: '2026-11-24', amount: 2 },
        { day: '2026-11-24', amount: 3 },
      ]);
    const write = (own: MongoClient) =>
      writeReport(own, new MongoStore(own.db().collection('dlock_locks')), '2026-11-24');

    // This duplicate makes the first transaction fail, so the run is not recorded either.
    await reports.insertOne({ _id: '2026-11-24', orders: 0, total: 0 });
    await assert.rejects(write(client), /duplicate key/);
    await reports.deleteMany({});

    const outcomes = await Promise.all(clients.map(write));
    assert.equal(outcomes.filter((outcome) => outcome === 'written').length, 1, `${outcomes}`);
    assert.equal(await write(client), 'done');
    assert.deepEqual(await reports.find().toArray(), [{ _id: '2026-11-24', orders: 2, total: 5 }]);
  } finally {
    await Promise.all(clients.map((each) => each.close()));
  }
});
