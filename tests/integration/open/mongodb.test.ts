/** An opened store on MongoDB. */
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { acquire, locked, once } from 'dlock-js';
import { openStore } from 'dlock-js/open';
import { MongoClient } from 'mongodb';
import { statusOf } from '../../support/command.js';
import { passOn, startProxy } from '../../support/proxy/proxy.js';
import { withoutMongodb as skip, startMongodb } from '../../support/servers/mongodb.js';
import { type Runnable, startProcess } from '../../support/servers/processes.js';
import { selfSigned } from '../../support/servers/tls.js';
import { attempt, ran } from './attempts.js';

test('a replica set', { skip }, async (t) => {
  await using server = await startMongodb();
  await using client = new MongoClient(server.url);
  let sent = '';
  await using proxy = await startProxy(Number(server.members[0]?.port), (link) => {
    link.client.on('data', (data) => {
      sent += data;
    });
    passOn(link);
  });
  const url = `mongodb://127.0.0.1:${proxy.port}/dlock?directConnection=true`;
  const hasIndex = () => client.db().collection('dlock_locks').indexExists('dlock_unused');

  await t.test('the driver reads the parameters; createTable: false creates no index', async () => {
    const tuned = `${url}&retrywrites=false&appName=@account@`;
    assert.match(await attempt(tuned, { createTable: false }), ran);
    assert.deepEqual([sent.includes('@account@'), sent.includes('txnNumber')], [true, false]);
    assert.equal(await hasIndex(), false);
  });

  await t.test('a server that starts late is used, and gets the index', async () => {
    proxy.refuse();
    await using store = await openStore(url, { timeout: '10s' });
    await assert.rejects(store.release('job', 'nobody'));
    proxy.accept();
    assert.ok((await locked(store, 'job', () => {})).ran);
    assert.equal(await hasIndex(), true);
  });

  await t.test('a URL with a certificate never connects in plain text', async (t) => {
    const { files, remove } = await selfSigned();
    t.after(remove);
    sent = '';
    await attempt(
      `${url}&tlsCAFile=${files.certificate}&serverSelectionTimeoutMS=500&appName=plain`,
    );
    assert.ok(!sent.includes('plain'));
  });

  await t.test('a burst does not drown a small server in connections', async () => {
    let [busyUntil, logins] = [0, 0];
    // The server does one thing at a time: a login takes 200 ms, and a request 10.
    await using small = await startProxy(Number(server.members[0]?.port), (link) => {
      let [costMs, written] = [200, Promise.resolve()];
      logins++;
      link.server.pipe(link.client);
      link.client.on('close', link.cut).on('data', (data) => {
        busyUntil = Math.max(busyUntil, performance.now()) + costMs;
        costMs = 10;
        const due = sleep(busyUntil - performance.now());
        written = Promise.all([written, due]).then(() => void link.server.write(data));
      });
    });
    await using stores = new AsyncDisposableStack();
    const open = async () => {
      const store = stores.use(await openStore(url.replace(`${proxy.port}`, `${small.port}`)));
      const take = (name: string) =>
        locked(store, name, () => {}, { wait: '1m', waitForStore: true });
      await take(randomUUID());
      return take;
    };
    const servers = [await open(), await open(), await open()];
    await Promise.all(
      servers.flatMap((take) => Array.from({ length: 60 }, () => take(randomUUID()))),
    );
    assert.ok(logins < 50, `${logins} logins`);
  });

  await t.test("recordIn takes a session of the application's client", async () => {
    await using store = await openStore(server.url);
    await using session = client.startSession();
    const crashing = once(store, 'import', '2026-11-24', async (_, run) => {
      await session.withTransaction(() => run.recordIn(store.transactionOf(session)));
      throw new Error('after the commit');
    });
    await assert.rejects(crashing, /after the commit/);
    assert.deepEqual(await once(store, 'import', '2026-11-24', () => {}), {
      ran: false,
      reason: 'done',
    });
  });

  await t.test('recordIn refuses a session that is in no transaction', async () => {
    await using store = await openStore(server.url);
    await using session = client.startSession();
    const outside = once(store, 'report', '2026-11-24', (_, run) =>
      run.recordIn(store.transactionOf(session)),
    );
    await assert.rejects(outside, { name: 'TypeError', message: /pass its session/ });
  });
});

const withLogin: Runnable = {
  program: process.env.DLOCK_TEST_MONGODB_PROGRAM ?? 'mongod',
  arguments: (host, port, folder) =>
    `--auth --quiet --bind_ip ${host} --port ${port} --dbpath ${folder} --nounixsocket`.split(' '),
  isUp: async (port) =>
    /not authorized|requires authentication/.test(await attempt(`mongodb://127.0.0.1:${port}`)),
};

test('a user needs no permission to create indexes, and --status only needs find', {
  skip,
}, async () => {
  await using server = await startProcess(withLogin, []);
  const as = (user: string) => `mongodb://${user}:dummy@127.0.0.1:${server.port}/dlock`;
  await using first = new MongoClient(`mongodb://127.0.0.1:${server.port}`);
  await first.db('admin').command({ createUser: 'owner', pwd: 'dummy', roles: ['root'] });
  await using owner = new MongoClient(`${as('owner')}?authSource=admin`);
  const resource = { db: 'dlock', collection: 'dlock_locks' };
  const privileges = [{ resource, actions: ['find', 'insert', 'update', 'changeStream'] }];
  await owner.db().command({ createRole: 'locks', privileges, roles: [] });
  await owner.db().command({ createUser: 'job', pwd: 'dummy', roles: ['locks'] });
  assert.match(await attempt(as('job')), ran);

  const reading = [{ resource, actions: ['find'] }];
  await owner.db().command({ createRole: 'status', privileges: reading, roles: [] });
  await owner.db().command({ createUser: 'reader', pwd: 'dummy', roles: ['status'] });
  await using store = await openStore(as('job'));
  await using _lease = await acquire(store, 'import');
  const { locks } = await statusOf([], { store: as('reader') });
  assert.deepEqual([locks[0].name, locks[0].holders.length], ['import', 1]);
});
