/** MongoStore on a replica set, and on a server outside of one. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { after, describe, test } from 'node:test';
import { acquire, LeaseLostError, once, StoreError, tryAcquire } from 'dlock-js';
import { indexes, type MongoCollection, MongoStore } from 'dlock-js/mongodb';
import { MongoClient } from 'mongodb';
import { MongoClient as MongoClient6 } from 'mongodb6';
import { createConnection } from 'mongoose';
import { eventually } from '../../../../src/testing/fixture.js';
import { testStore } from '../../../../src/testing/index.js';
import { assertLine, dlock, lines } from '../../../support/command.js';
import { temporaryDirectory } from '../../../support/servers/directories.js';
import {
  startMongodb,
  startMongodbAlone,
  withoutMongodb,
} from '../../../support/servers/mongodb.js';
import { ended, startWorker } from '../../../support/workers.js';

if (withoutMongodb) test('MongoStore', { skip: withoutMongodb });
else await testMongodb();

async function testMongodb(): Promise<void> {
  const server = await startMongodb();
  const clients = [new MongoClient(server.url), new MongoClient(server.url)] as const;
  after(async () => {
    await Promise.all(clients.map((client) => client.close()));
    await server[Symbol.asyncDispose]();
  });
  const open = (client: MongoClient) => new MongoStore(client.db().collection('locks'));
  const [store, other] = [open(clients[0]), open(clients[1])];

  testStore({
    name: 'MongoStore',
    queue: true,
    sharing: true,
    create: () => ({ store, other }),
  });

  testStore({
    name: 'MongoStore, mongodb 6',
    queue: true,
    sharing: true,
    cases: 'essential',
    async create() {
      const client = await new MongoClient6(server.url).connect();
      const store = new MongoStore(client.db().collection('locks'));
      return { store, other, close: () => client.close() };
    },
  });

  const outside = await startMongodbAlone();
  const outsiders = [new MongoClient(outside.url), new MongoClient(outside.url)] as const;
  after(async () => {
    await Promise.all(outsiders.map((client) => client.close()));
    await outside.stop();
  });

  testStore({
    name: 'MongoStore outside of a replica set, where processes poll',
    watch: false,
    queue: true,
    sharing: true,
    cases: 'essential',
    create: () => ({ store: open(outsiders[0]), other: open(outsiders[1]) }),
  });

  describe('mongodb', () => {
    const [client] = clients;
    const locks = client.db().collection<{ _id: string }>('locks');

    test('an index deletes unused locks, and the id of a lock is its name', async () => {
      await locks.createIndexes(indexes());
      const [, index] = await locks.indexes();
      assert.equal(index?.expireAfterSeconds, 86_400);
      await using _lease = await acquire(store, 'by name');
      assert.equal((await locks.findOne({ _id: 'by name' }))?._id, 'by name');
    });

    test('a collection of mongoose works as well', async () => {
      const connection = await createConnection(server.url).asPromise();
      try {
        const ours = new MongoStore(connection.collection('locks'));
        await using lease = await acquire(ours, 'of mongoose');
        assert.ok(lease.fence);
        assert.equal(await tryAcquire(store, 'of mongoose'), null);
        const waiting = acquire(ours, 'of mongoose', { wait: 30_000 });
        await lease.release();
        await (await waiting).release();
      } finally {
        await connection.close();
      }
    });

    test('anything but a collection is refused, and the error says what to pass instead', async () => {
      const connection = createConnection();
      const wrong: [given: unknown, message: RegExp][] = [
        [client, /not a client: pass its \.db\(\)\.collection\('dlock_locks'\)$/],
        [client.db(), /not a database: pass its \.collection\('dlock_locks'\)$/],
        [connection, /not a database: pass its \.collection\('dlock_locks'\)$/],
        [connection.model('Lock', {} as never), /not a model of mongoose: pass its \.collection$/],
        [Promise.resolve(locks), /not a promise of one: await it first$/],
        [undefined, /not undefined$/],
      ];
      for (const [given, message] of wrong) {
        const create = () => new MongoStore(given as MongoCollection);
        assert.throws(create, { name: 'TypeError', message });
      }
    });

    test('requests to a frozen server time out, and leave no lock behind when it continues', async () => {
      const hasty = new MongoStore(locks, { timeout: 500 });
      const [member] = server.members;
      await member?.freeze();
      try {
        await assert.rejects(tryAcquire(hasty, 'frozen'), StoreError);
      } finally {
        await member?.thaw();
      }
      await (await acquire(store, 'frozen', { wait: 30_000 })).release();
    });

    test('once: the run is recorded if the transaction with its results commits', async () => {
      const results = client.db().collection('results');
      await results.insertOne({ results: 0 });
      const run = (failure?: Error) =>
        once(store, 'report', '2026-11-24', async (_lease, run) => {
          await client.withSession((session) =>
            session.withTransaction(async () => {
              await run.recordIn(store.transactionOf(session));
              await results.updateOne({}, { $inc: { results: 1 } }, { session });
              if (failure) throw failure;
            }),
          );
          return 'written';
        });
      const failure = new Error('the report failed');
      await assert.rejects(run(failure), (error) => error === failure);
      assert.deepEqual(await run(), { ran: true, value: 'written' });
      assert.deepEqual(await run(), { ran: false, reason: 'done' });
      assert.equal((await results.findOne())?.results, 1);
    });

    test('once: a run that has lost its lease is not recorded', async () => {
      const lost = once(store, 'lost', '2026-11-24', (_lease, run) =>
        client.withSession((session) =>
          session.withTransaction(async () => {
            await locks.updateMany({ _id: /lost/ }, { $unset: { token: '' } });
            await run.recordIn(store.transactionOf(session));
          }),
        ),
      );
      await assert.rejects(lost, LeaseLostError);
    });

    test('the command uses the collection that its URL names', async () => {
      const url = `${server.url}&collection=of_the_command`;
      const run = () => dlock(['job', '--', 'echo', 'ran'], { store: url });
      const first = await run();
      assert.deepEqual([first.exitCode, first.stdout], [0, 'ran\n'], String(first.stderr));
      await using _lease = await acquire(
        new MongoStore(client.db().collection('of_the_command')),
        'job',
      );
      assert.equal((await run()).exitCode, 75);
      const away = await dlock(['job', '--', 'true'], { store: 'mongodb://127.0.0.1:1/app' });
      assert.equal(away.exitCode, 69);
      assertLine(away, /lock "job": the store cannot be used: .*ECONNREFUSED/);
    });

    test('while primaries of a replica set step down, a lock never has two holders', async (t) => {
      await using three = await startMongodb(3);
      const directory = temporaryDirectory();
      const worker = new URL('./workers/counter.ts', import.meta.url);
      const workers = [1, 2, 3].map(() => startWorker(worker, three.url, directory, '40'));
      t.after(() => workers.map((each) => each.kill('SIGKILL')));
      const fences = async () => (await lines(join(directory, 'fences'))).map(Number);
      for (const count of [10, 60]) {
        await eventually(`${count} turns`, async () => (await fences()).length >= count, 120_000);
        await eventually('the primary steps down', () => three.stepDown(), 60_000);
      }
      assert.deepEqual(await Promise.all(workers.map(ended)), [0, 0, 0]);
      const all = await fences();
      assert.equal(all.length, 120);
      assert.deepEqual(
        all,
        [...new Set(all)].sort((a, b) => a - b),
      );
    });
  });
}
