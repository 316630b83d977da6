/** MongoStore on a replica set, and on a server outside of one. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { after, describe, test } from 'node:test';
import { inspect } from 'node:util';
import { acquire, LeaseLostError, once, StoreError, settled, tryAcquire } from 'dlock-js';
import { indexes, type MongoCollection, MongoStore } from 'dlock-js/mongodb';
import { MongoClient, type MongoClientOptions } from 'mongodb';
import { MongoClient as MongoClient6 } from 'mongodb6';
import { createConnection } from 'mongoose';
import { eventually, thief } from '../../../../src/testing/fixture.js';
import { testStore } from '../../../../src/testing/index.js';
import { assertLine, dlock, lines } from '../../../support/command.js';
import { passOn, startProxy } from '../../../support/proxy/proxy.js';
import { temporaryDirectory } from '../../../support/servers/directories.js';
import {
  startMongodb,
  startMongodbAlone,
  withoutMongodb,
} from '../../../support/servers/mongodb.js';
import { onFreePort } from '../../../support/servers/ports.js';
import { ended, startWorker } from '../../../support/workers.js';
import { startRouter, startWithAuth, withoutMongos } from './servers.js';

if (withoutMongodb) test('MongoStore', { skip: withoutMongodb });
else await testMongodb();

async function testMongodb(): Promise<void> {
  // Both start before the first test: `after` runs as soon as no test is left, even during an `await`.
  const [server, outside] = await Promise.all([startMongodb(), startMongodbAlone()]);
  const clients = [new MongoClient(server.url), new MongoClient(server.url)] as const;
  after(async () => {
    await Promise.all(clients.map((client) => client.close()));
    await server[Symbol.asyncDispose]();
  });
  const open = (
    client: { db(): { collection(name: string): MongoCollection } },
    timeout = 20_000,
  ) => new MongoStore(client.db().collection('locks'), { timeout });
  const [store, other] = [open(clients[0]), open(clients[1])];

  testStore({
    name: 'MongoStore',
    queue: true,
    sharing: true,
    create: () => ({ store, other }),
  });

  const outsiders = [new MongoClient6(outside.url), new MongoClient(outside.url)] as const;
  after(async () => {
    await Promise.all(outsiders.map((client) => client.close()));
    await outside.stop();
  });

  testStore({
    name: 'MongoStore with mongodb 6, outside of a replica set, where processes poll',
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

    const connect = (options: MongoClientOptions) => new MongoClient(server.url, options);
    const port = Number(server.members[0]?.port);
    const through = ({ port }: { port: number }, options?: MongoClientOptions) =>
      new MongoClient(`mongodb://127.0.0.1:${port}/dlock?directConnection=true`, options);

    test('every write waits for a majority, within the timeout, whatever the settings of the client', async () => {
      const all: MongoClientOptions[] = [
        { useBigInt64: true, w: 1 },
        { promoteLongs: false, readPreference: 'secondaryPreferred' },
        { promoteValues: false, readConcernLevel: 'local' },
        { raw: true },
      ];
      const sent = new Set<string>();
      for (const settings of all) {
        await using client = connect({ ...settings, monitorCommands: true });
        client.on('commandStarted', ({ commandName, command }) => {
          const { writeConcern, maxTimeMS, $readPreference, startTransaction } = command;
          if (commandName === 'aggregate') sent.add(`watch ${$readPreference?.mode ?? 'primary'}`);
          const isWrite = /update|findAndModify/.test(commandName) && !startTransaction;
          if (isWrite) sent.add(`write ${writeConcern?.w} ${maxTimeMS}`);
        });
        const store = open(client);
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
        const run = await once(
          store,
          'report',
          `2026-11-24 ${JSON.stringify(settings)}`,
          (_lease, run) =>
            client.withSession((session) =>
              session.withTransaction(() => run.recordIn(store.transactionOf(session))),
            ),
        );
        assert.equal(run.ran, true);
      }
      assert.deepEqual([...sent], ['write majority 20000', 'watch primary']);
    });

    test('a watcher without a place that is refused again is woken again, with mongodb 6', async (t) => {
      const own = new MongoClient6(server.url);
      t.after(() => own.close());
      const store = open(own);
      for (const limit of [1, 2]) {
        const lock = `limit ${limit}`;
        let wakes = 0;
        await using _watch = await store.watch(lock, () => (wakes += 1));
        for (const release of ['first', 'second', 'third']) {
          const lease = await acquire(other, lock);
          assert.equal(await tryAcquire(store, lock, { limit }), null);
          const before = wakes;
          await lease.release();
          await eventually(`${lock}: the ${release} release wakes it`, () => wakes > before);
        }
      }
    });

    test('a watcher receives no tokens, and no grants of other locks', async () => {
      await using own = connect({ monitorCommands: true });
      const heard: unknown[] = [];
      own.on('commandSucceeded', ({ reply }) => {
        for (const event of Object(reply).cursor?.nextBatch ?? []) heard.push(event.fullDocument);
      });
      const standby = new MongoStore(own.db().collection('quiet'));
      const busy = new MongoStore(client.db().collection('quiet'));
      const lease = await acquire(busy, 'leader');
      await using _watch = await standby.watch('leader', () => {});
      for (let turn = 0; turn < 3; turn++) await (await acquire(busy, 'order')).release();
      await lease.release();
      await eventually('the release is reported', () => heard.length > 0);
      assert.deepEqual(heard, [{ _id: 'leader', calls: [{}] }]);
    });

    test('a fence that is ahead of the clock grows by one', async () => {
      const fence = (Date.now() + 3_600_000) * 1_000;
      await locks.insertOne({ _id: 'set back', fence, ends: new Date(0) } as never);
      assert.deepEqual(await store.acquire('set back', thief, 1_000), {
        granted: true,
        fence: fence + 1,
      });
    });

    test('a crowd joins the queue with two requests each, and tries of one process share theirs', async () => {
      await using own = connect({ monitorCommands: true });
      await store.acquire('crowd', thief, 600_000);
      let requests = 0;
      own.on('commandStarted', () => (requests += 1));
      const tokens = Array.from({ length: 20 }, (_, index) => `${index}`.padStart(32, '0'));
      // The second round renews the places.
      for (const patience of [60_000, 6_000_000]) {
        await Promise.all(tokens.map((token) => open(own).acquire('crowd', token, 1, patience)));
      }
      assert.equal(requests, 80);
      const { queue } = Object(await locks.findOne({ _id: 'crowd' }));
      assert.deepEqual(queue.map(({ token }: { token: string }) => token).sort(), tokens);
      const one = open(own);
      await Promise.all(tokens.map((token) => one.acquire('crowd', token, 1)));
      assert.equal(requests, 82);
    });

    test('a swap fails if the lock was released, taken or extended since it was read', async (t) => {
      const raced = client.db().collection('locks');
      const ours = new MongoStore(raced);
      const read = raced.findOneAndUpdate.bind(raced);
      const { mock } = t.mock.method(raced, 'findOneAndUpdate');
      const afterRead = (change: () => Promise<unknown>) =>
        mock.mockImplementationOnce(((...args: [never, never]) =>
          read(...args).finally(change)) as never);
      const token = 'a'.repeat(32);
      afterRead(() => store.acquire('raced', thief, 60_000));
      assert.equal((await ours.acquireShared('raced', token, 60_000, 2)).granted, false);
      await ours.acquire('raced', token, 60_000, 60_000);
      afterRead(() => store.extend('raced', thief, 600_000));
      await ours.release('raced', token);
      assert.ok(Object(await ours.acquire('raced', token, 1)).retryAfter > 60_000);
      afterRead(() => store.release('raced', thief));
      assert.equal((await ours.acquire('raced', token, 60_000, 60_000)).granted, true);
    });

    test('a request without an answer frees its connection', async () => {
      await using proxy = await startProxy(port);
      await using own = through(proxy, { maxPoolSize: 1, waitQueueTimeoutMS: 20_000 });
      await own.db().command({ ping: 1 });
      proxy.silence();
      const failed = assert.rejects(open(own, 200).extend('silent', thief, 1), /no answer/);
      await Promise.all([failed, own.db().command({ ping: 1 })]);
    });

    test('an attempt is granted although the client repeats it after a lost answer', async () => {
      let attempts = 0;
      await using proxy = await startProxy(port, (link) => {
        link.client.on('data', (bytes) => {
          const isFirst = bytes.includes('findAndModify') && attempts++ === 0;
          if (isFirst) link.server.prependListener('data', link.cut);
        });
        passOn(link);
      });
      await using own = through(proxy);
      assert.equal((await open(own).acquire('repeated', thief, 60_000)).granted, true);
    });

    test('a server that starts late is used, but a client that was closed stays closed', async () => {
      await using proxy = await startProxy(port);
      await using own = through(proxy, { serverSelectionTimeoutMS: 1_000 });
      const attempt = () => open(own).acquire('late', thief, 60_000);
      proxy.refuse();
      await assert.rejects(attempt);
      proxy.accept();
      await eventually('it is granted', () =>
        attempt().then(
          ({ granted }) => granted,
          () => false,
        ),
      );
      await own.close();
      await assert.rejects(attempt, { name: 'MongoNotConnectedError' });
    });

    test('behind mongos, waiting processes poll', { skip: withoutMongos }, async () => {
      await using router = await startRouter();
      await using own = through(router);
      await assert.rejects(
        open(own).watch('import', () => {}),
        /behind mongos/,
      );
    });

    test('the error for a missing permission has no token', async () => {
      await using strict = await startWithAuth();
      await using own = through(strict);
      const shown = `${await open(own).extend('import', thief, 1).catch(inspect)}`;
      assert.match(shown, /not authorized on dlock .* update/);
      assert.ok(!shown.includes(thief), shown);
    });

    test('errors tell if mongoose is not connected, or the client is too old', async () => {
      const closed = createConnection().collection('locks');
      assert.match(`${new MongoStore(closed).obstacle}`, /connection of mongoose is not open/);
      // Before version 6, this option was the default.
      const old = Object.assign(client.db().collection('locks'), {
        findOneAndUpdate: (filter: object, update: object[], options: object) =>
          locks.findOneAndUpdate(filter, update, { ...options, includeResultMetadata: true }),
      });
      await assert.rejects(new MongoStore(old).acquire('old', thief, 1), /version 6 or later/);
    });

    test('the error names the connection if no server listens on the port', async () => {
      await using nowhere = await onFreePort(
        async (port) => new MongoClient(`mongodb://127.0.0.1:${port}`),
      );
      const attempt = tryAcquire(
        new MongoStore(nowhere.db().collection('locks'), { timeout: 1_000 }),
        'nowhere',
      );
      await assert.rejects(attempt, /not connected to a primary: .*ECONNREFUSED/);
      assert.equal(store.obstacle, undefined);
    });

    test('a collection of mongoose works as well', async () => {
      const connection = await createConnection(server.url).asPromise();
      try {
        const ours = new MongoStore(connection.collection('locks'));
        await using lease = await acquire(ours, 'of mongoose');
        assert.ok(lease.fence);
        assert.equal(ours.obstacle, undefined);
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
      const hasty = open(client, 2_000);
      const [member] = server.members;
      await member?.freeze();
      try {
        await assert.rejects(tryAcquire(hasty, 'frozen', { ttl: 600_000 }), StoreError);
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

    test('once: recordIn refuses a session that is missing or in no transaction', async () => {
      await using idle = client.startSession();
      for (const session of [undefined, idle]) {
        const outside = once(store, 'outside', '2026-11-24', (_lease, run) =>
          run.recordIn(store.transactionOf(session as never)),
        );
        await assert.rejects(outside, { name: 'TypeError', message: /pass its session/ });
      }
      assert.equal((await once(store, 'outside', '2026-11-24', () => {})).ran, true);
    });

    test('a collation that merges two names fails the later one', async () => {
      const collation = { locale: 'en', strength: 2, numericOrdering: true };
      const merging = new MongoStore(await client.db().createCollection('merging', { collation }));
      const handle = (id: string) => once(merging, 'event', id, () => {}, { retain: '1d' });
      assert.equal((await handle('evt_aB7')).ran, true);
      for (const id of ['evt_Ab7', 'evt_aB07'])
        await assert.rejects(handle(id), {
          refusal: 'table-definition',
          message: /without a collation/,
        });
      assert.deepEqual(await handle('evt_aB7'), { ran: false, reason: 'done' });
      assert.equal(await settled(merging, { wait: '20s' }), true, 'no release is retried');
      await (await acquire(merging, 'job')).release();
      await assert.rejects(acquire(merging, 'JOB'), /without a collation/);
      assert.equal(await settled(merging, { wait: '20s' }), true, 'nor after a grant');
      assert.ok(await (await acquire(merging, 'job', { wait: 0 })).release(), 'no orphan is left');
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
      const workers = [1, 2, 3].map(() => startWorker(worker, three.url, directory, '20'));
      t.after(() => workers.map((each) => each.kill('SIGKILL')));
      const fences = async () => (await lines(join(directory, 'fences'))).map(Number);
      for (const count of [5, 30]) {
        await eventually(`${count} turns`, async () => (await fences()).length >= count, 120_000);
        await eventually('the primary steps down', () => three.stepDown(), 60_000);
      }
      assert.deepEqual(await Promise.all(workers.map(ended)), [0, 0, 0]);
      const all = await fences();
      assert.equal(all.length, 60);
      assert.deepEqual(
        all,
        [...new Set(all)].sort((a, b) => a - b),
      );
    });
  });
}
