/** The example for MongoDB, on a replica set. */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { MongoClient } from 'mongodb';
import { subscribe } from '../../src/base/events.js';
import { MongoStore } from '../../src/stores/mongodb/index.js';
import { startMongodb, withoutMongodb } from '../../tests/support/servers/mongodb.js';
import { nextMessage, startWorker } from '../../tests/support/workers.js';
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

/** Starts another process, and resolves when it is suspended in the middle of the report of 24 November. */
async function suspendedRunner(t: TestContext, url: string, ttl: number) {
  const program = new URL('report-server.ts', import.meta.url);
  const runner = startWorker(program, url, '2026-11-24', String(ttl));
  t.after(() => runner.kill('SIGKILL'));
  assert.equal(await nextMessage(runner), 'suspended');
  return runner;
}

/** Writes a report in this process, and calls `onRefusal` when it finds the lock held. */
async function writeBeside(client: MongoClient, day: string, onRefusal: () => void) {
  const unsubscribe = subscribe('refused', onRefusal);
  const store = new MongoStore(client.db().collection('dlock_locks'));
  return writeReport(client, store, day).finally(unsubscribe);
}

test('a waiting server writes the report if the runner is killed before its commit', {
  skip: withoutMongodb,
}, async (t) => {
  await using server = await startMongodb();
  await using client = new MongoClient(server.url);
  // By default, MongoDB keeps the transaction of a dead client open for a minute.
  await client.db('admin').command({ setParameter: 1, transactionLifetimeLimitSeconds: 4 });
  const runner = await suspendedRunner(t, server.url, 4_000);
  assert.equal(await writeBeside(client, '2026-11-24', () => runner.kill('SIGKILL')), 'written');
  assert.deepEqual(await client.db().collection('reports').distinct('_id'), ['2026-11-24']);
});

test('the reports of two days are both written if they start at the same time', {
  skip: withoutMongodb,
}, async (t) => {
  await using server = await startMongodb();
  await using client = new MongoClient(server.url);
  const runner = await suspendedRunner(t, server.url, 60_000);
  assert.equal(await writeBeside(client, '2026-11-25', () => runner.kill('SIGCONT')), 'written');
  assert.equal(await nextMessage(runner), 'written');
  const days = await client.db().collection('reports').distinct('_id');
  assert.deepEqual(days, ['2026-11-24', '2026-11-25']);
});
