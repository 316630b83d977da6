/** DynamoStore on dynalite, an emulator of DynamoDB. */
import assert from 'node:assert/strict';
import { once as emitted } from 'node:events';
import { after, describe, test } from 'node:test';
import { DynamoDB } from '@aws-sdk/client-dynamodb';
import { DynamoDBDocument } from '@aws-sdk/lib-dynamodb';
import { locked, once, StoreError, tryAcquire } from 'dlock-js';
import { type DynamoClient, DynamoStore, schema } from 'dlock-js/dynamodb';
import { assertFree, eventually, takeWhenFree, thief } from '../../../../src/testing/fixture.js';
import { testStore } from '../../../../src/testing/index.js';
import { assertLine, dlock } from '../../../support/command.js';
import { countTogether } from '../../../support/many-processes.js';
import { type Link, passOn, startProxy } from '../../../support/proxy/proxy.js';
import { localConfig, startDynamodb } from '../../../support/servers/dynamodb.js';
import { ended, startWorker } from '../../../support/workers.js';

const server = await startDynamodb();
const clients: DynamoDB[] = [];
after(async () => {
  for (const client of clients) client.destroy();
  await server[Symbol.asyncDispose]();
});

function connect(port = server.port, options = {}): DynamoDB {
  const client = new DynamoDB({ ...localConfig(port), ...options });
  clients.push(client);
  return client;
}

const client = connect();
/** On a busy machine, dynalite may take seconds to answer. */
const patient = { timeout: 20_000 };
const store = new DynamoStore(client, patient);

testStore({
  name: 'DynamoStore',
  step: 2_000,
  watch: false,
  queue: true,
  sharing: true,
  create: () => ({
    store: new DynamoStore(client, patient),
    other: new DynamoStore(connect(), patient),
    others: Array.from({ length: 3 }, () => new DynamoStore(connect(), patient)),
  }),
});

describe('dynamodb', { concurrency: 4 }, () => {
  test('reads are consistent, and a lease outlasts its ttl although times are in whole seconds', async (t) => {
    const own = connect();
    const reads = t.mock.method(own, 'getItem');
    await new DynamoStore(own, patient).acquire('life', thief, 60_000);
    const [read] = reads.mock.calls;
    // dynalite is always consistent, so only the request can show it.
    assert.equal(read?.arguments[0]?.ConsistentRead, true);
    const now = Date.parse(Object(await read?.result).$metadata.date);
    const Key = { name: { S: 'life' } };
    const { Item } = await client.getItem({ TableName: schema().TableName, Key });
    const [[, { end }]] = JSON.parse(`${Item?.dlock?.S}`).holders;
    assert.equal(end, now + 1_500 + 60_000);
    assert.equal(Number(Item?.expires?.N), Math.ceil(end / 1_000) + 86_400);
  });

  test('attempts that overfill an item do not fail the renewals and releases beside them', async () => {
    // Long tokens fill the 400 KB of an item with few readers.
    const tokenOf = (index: number) => `${index}`.padEnd(10_000, 'x');
    const read = (index: number) => store.acquireShared('full', tokenOf(index), 600_000, Infinity);
    await Promise.all(Array.from({ length: 40 }, (_, index) => read(index)));
    // Then ever shorter tokens fill the rest.
    for (let length = 8_192; length >= 16; length /= 2)
      await store.acquireShared('full', 'y'.repeat(length), 600_000, Infinity).catch(() => {});
    const holders = {
      renewal: () => store.extend('full', tokenOf(0), 600_000),
      'a renewal whose owner has no room': () =>
        store.extend('full', tokenOf(0), 600_000, Infinity, { label: 'x'.repeat(200), since: 0 }),
      release: () => store.release('full', tokenOf(1)),
    };
    for (const [what, send] of Object.entries(holders)) {
      // The first attempt is sent alone. The other two share a write with the holder.
      const attempts = [40, 41, 42].map((index) => read(index).catch((error) => error.name));
      assert.equal(await send(), true, what);
      assert.deepEqual(
        (await Promise.all(attempts)).slice(1),
        Array(2).fill('ValidationException'),
      );
    }
  });

  test('an answer without the time of the service is an error', async (t) => {
    const own = connect();
    t.mock.method(own, 'getItem', async () => ({ $metadata: {} }));
    await assert.rejects(new DynamoStore(own).acquire('timeless', thief, 60_000), /no Date header/);
  });

  test('a repeated write is refused if another process has taken the lock meanwhile', async () => {
    let writes = 0;
    await using proxy = await startProxy(server.port, (link) => {
      link.server.pipe(link.client);
      link.client.on('data', (bytes) => {
        if (!bytes.includes('PutItem') || writes++ > 0) return link.server.write(bytes);
        link.client.pause();
        return store.acquire('overtaken', thief, 60_000).then(link.cut);
      });
    });
    assert.equal(
      await tryAcquire(new DynamoStore(connect(proxy.port), patient), 'overtaken'),
      null,
    );
    assert.equal(writes, 2);
  });

  test('asking for a period that is done does not prolong its mark', async () => {
    const run = () => once(store, 'alert', '2026-11-24', () => {});
    const marks = async () => {
      const { Items = [] } = await client.scan({ TableName: schema().TableName });
      return Items.filter(({ dlock }) => dlock?.S?.includes('"done"'));
    };
    await run();
    const before = await marks();
    assert.deepEqual(await run(), { ran: false, reason: 'done' });
    assert.notDeepEqual(before, []);
    assert.deepEqual(await marks(), before);
  });

  test('a write without an answer frees its socket, and its lock is given back', async () => {
    let writes = 0;
    /** Swallows the answer to the first write, and keeps the connection open. */
    const swallowing = (link: Link) => {
      passOn(link);
      link.client.on('data', (bytes) => {
        if (String(bytes).includes('PutItem') && writes++ === 0) link.server.unpipe();
      });
    };
    await using proxy = await startProxy(server.port, swallowing);
    const own = connect(proxy.port, { requestHandler: { httpAgent: { maxSockets: 1 } } });
    const far = new DynamoStore(own);
    await assert.rejects(tryAcquire(far, 'away', { ttl: 600_000 }), StoreError);
    await own.listTables({}, { abortSignal: AbortSignal.timeout(30_000) });
    await eventually('the lock is given back', () => writes >= 2, 30_000);
    await takeWhenFree(store, 'away', thief);
    proxy.refuse();
    await assert.rejects(tryAcquire(far, 'away'), StoreError);
  });

  test('a request has a single effect, though a DynamoDBDocument repeats it after a lost answer', async () => {
    let writes = 0;
    /** Cuts the connection instead of the answer to every second write. */
    const losing = (link: Link) => {
      let isLost = false;
      link.client.on('data', (bytes) => {
        if (String(bytes).includes('PutItem')) isLost = writes++ % 2 === 0;
      });
      link.server.on('data', () => isLost && link.cut());
      passOn(link);
    };
    await using proxy = await startProxy(server.port, losing);
    const mine = new DynamoStore(DynamoDBDocument.from(connect(proxy.port)), patient);
    const lease = await tryAcquire(mine, 'lost answers', { ttl: 600_000 });
    assert.ok(lease);
    await lease.extend();
    assert.equal(await lease.release(), true);
    assert.equal(writes, 6);
    await assertFree(store, 'lost answers');
  });

  test('a release succeeds even if its answer is lost, and another process takes the lock', async () => {
    let writes = 0;
    /** Cuts the connection instead of the answer to the second write, the release. */
    const losing = (link: Link) => {
      let isLost = false;
      link.client.on('data', (bytes) => {
        link.server.write(bytes);
        if (String(bytes).includes('PutItem')) isLost = ++writes === 2;
      });
      link.server.on('data', (bytes) => {
        if (isLost) void store.acquire('next', thief, 60_000).then(() => link.cut());
        else link.client.write(bytes);
      });
    };
    await using proxy = await startProxy(server.port, losing);
    const mine = new DynamoStore(connect(proxy.port), patient);
    assert.deepEqual(await locked(mine, 'next', () => 'done'), { ran: true, value: 'done' });
    assert.equal(await store.release('next', thief), true);
  });

  test('if the table is missing or has another key, the error says how to create it', async () => {
    const attempt = () => tryAcquire(new DynamoStore(client, { ...patient, table: 'mine' }), 'job');
    await assert.rejects(attempt, /no table mine .* schema\(\)/);
    await client.createTable(
      JSON.parse(JSON.stringify(schema('mine')).replaceAll('"name"', '"PK"')),
    );
    const isReady = async () =>
      (await client.describeTable({ TableName: 'mine' })).Table?.TableStatus === 'ACTIVE';
    await eventually('the table is ready', isReady);
    await assert.rejects(attempt, /mine needs the partition key "name"/);
  });

  test('an item of another program causes an error', async () => {
    const Item = { name: { S: 'foreign' }, owner: { S: 'somebody' } };
    await client.putItem({ TableName: schema().TableName, Item });
    await assert.rejects(tryAcquire(store, 'foreign'), /unexpected answer { name, owner }/);
  });

  test('unsupported clients are refused, and the error says what to pass instead', () => {
    const wrong: [given: unknown, message: RegExp][] = [
      [connect(server.port, { serviceId: 'S3' }), /not a client for S3$/],
      [{ getItem() {}, putItem() {} }, /not a client of version 2 of the SDK$/],
      [Promise.resolve(client), /not a promise of one: await it first$/],
      [undefined, /not undefined$/],
    ];
    for (const [given, message] of wrong) {
      const create = () => new DynamoStore(given as DynamoClient);
      assert.throws(create, { name: 'TypeError', message });
    }
    for (const table of ['', 'two words', null, 5]) {
      assert.throws(
        () => new DynamoStore(client, { table: table as string }),
        /table of DynamoStore/,
      );
    }
  });
});

describe('dynamodb, several processes', () => {
  test('the command uses the credentials in its environment', async () => {
    const env = { AWS_ACCESS_KEY_ID: 'none', AWS_SECRET_ACCESS_KEY: 'none' };
    const run = (url: string) => dlock(['job', '--', 'echo', 'ran'], { store: url, env });
    const first = await run(server.url);
    assert.deepEqual([first.exitCode, first.stdout, first.stderr], [0, 'ran\n', '']);
    await using _lease = await tryAcquire(store, 'job');
    assert.equal((await run(server.url)).exitCode, 75);
    const missing = await run(server.url.replace('dlock_locks', 'elsewhere'));
    assert.equal(missing.exitCode, 69);
    assertLine(missing, /no table elsewhere in this region.*aws dynamodb create-table/);
    const away = await run('dynamodb://local/dlock_locks?endpoint=http://127.0.0.1:1');
    assert.equal(away.exitCode, 69);
    assertLine(away, /lock "job".*ECONNREFUSED/);
  });

  test('processes whose clocks are minutes off respect each other’s leases', async () => {
    const strike = async (ahead: number) => {
      const file = new URL('../shared/workers/late-server.ts', import.meta.url);
      const worker = startWorker(file, server.url, `${ahead}`, 'clocks', 'minHold');
      const [told] = await emitted(worker, 'message');
      assert.equal(await ended(worker), 0);
      return told;
    };
    // The first worker holds the lock for a minute.
    assert.equal(await strike(-180_000), 'imported');
    assert.equal(await strike(180_000), 'held');
    assert.equal(await strike(0), 'held');
  });

  test('4 processes count to 20 without a lost update', () => countTogether(server.url, 4, 5));

  test('DynamoDBClient and DynamoDBDocumentClient work, and keep their options', async () => {
    const file = new URL('./workers/plain-clients.ts', import.meta.url);
    assert.equal(await ended(startWorker(file, JSON.stringify(localConfig(server.port)))), 0);
  });
});
