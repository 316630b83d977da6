/** DynamoStore on dynalite, an emulator of DynamoDB. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { after, describe, test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { DynamoDB, DynamoDBClient } from '@aws-sdk/client-dynamodb';
import { DynamoDBDocument, DynamoDBDocumentClient } from '@aws-sdk/lib-dynamodb';
import { locked, StoreError, tryAcquire } from 'dlock-js';
import { type DynamoClient, DynamoStore, schema } from 'dlock-js/dynamodb';
import { assertFree, takeWhenFree, thief } from '../../../../src/testing/fixture.js';
import { testStore } from '../../../../src/testing/index.js';
import { assertLine, dlock } from '../../../support/command.js';
import { countTogether } from '../../../support/many-processes.js';
import { type Link, passOn, startProxy } from '../../../support/proxy/proxy.js';
import { localConfig, startDynamodb } from '../../../support/servers/dynamodb.js';
import { ended, startWorker } from '../../../support/workers.js';
import { takeTurns } from '../shared/turn-taker.js';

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
const store = new DynamoStore(client);

/** On a busy machine, dynalite may take seconds to answer. */
const patient = { timeout: 20_000 };
const traits = { step: 2_000, watch: false, queue: true, sharing: true };

testStore({
  name: 'DynamoStore',
  ...traits,
  create: () => ({
    store: new DynamoStore(client, patient),
    other: new DynamoStore(connect(), patient),
    others: Array.from({ length: 18 }, () => new DynamoStore(connect(), patient)),
  }),
});

testStore({
  name: 'DynamoStore, by a DynamoDBDocument',
  ...traits,
  cases: 'essential',
  create: () => ({
    store: new DynamoStore(DynamoDBDocument.from(connect()), patient),
    other: new DynamoStore(client, patient),
  }),
});

describe('dynamodb', { concurrency: 4 }, () => {
  test('a lock is never free before its ttl, though the service has times in whole seconds', async () => {
    const lives = Array.from({ length: 10 }, async (_, index) => {
      await delay(index * 100);
      const lock = `life ${index}`;
      const lease = await tryAcquire(store, lock, { ttl: 3_000, renew: false });
      assert.ok(lease);
      await takeWhenFree(store, lock, thief, ({ granted }) => {
        if (granted) assert.equal(lease.held, false, 'it was free too early');
      });
    });
    await Promise.all(lives);
  });

  test('if the service is unreachable, requests fail, and leave no lock behind', async () => {
    let isSilent = false;
    await using proxy = await startProxy(server.port, (link) => {
      if (!isSilent) passOn(link);
    });
    const far = new DynamoStore(connect(proxy.port, { maxAttempts: 1 }), { timeout: 3_000 });
    proxy.refuse();
    await assert.rejects(tryAcquire(far, 'away'), StoreError);
    proxy.accept();
    await (await tryAcquire(far, 'away'))?.release();
    isSilent = true;
    proxy.silence();
    await assert.rejects(tryAcquire(far, 'away', { ttl: 60_000 }), StoreError);
    isSilent = false;
    proxy.cut();
    await takeWhenFree(store, 'away', thief);
    assert.equal(await store.release('away', thief), true);
  });

  test('a request has a single effect, though the client repeats it after a lost answer', async () => {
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
    const mine = new DynamoStore(connect(proxy.port));
    const lease = await tryAcquire(mine, 'lost answers');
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
    const mine = new DynamoStore(connect(proxy.port));
    assert.deepEqual(await locked(mine, 'next', () => 'done'), { ran: true, value: 'done' });
    assert.equal(await store.release('next', thief), true);
  });

  test('if the table is missing, the error says how to create it', async () => {
    const elsewhere = new DynamoStore(client, { table: 'elsewhere' });
    await assert.rejects(tryAcquire(elsewhere, 'import'), /no table elsewhere .* schema\(\)/);
  });

  test('an item of another program causes an error', async () => {
    const Item = { name: { S: 'foreign' }, owner: { S: 'somebody' } };
    await client.putItem({ TableName: schema().TableName, Item });
    await assert.rejects(tryAcquire(store, 'foreign'), /unexpected answer { name, owner }/);
  });

  test('unsupported clients are refused, and the error says what to pass instead', () => {
    const plain = new DynamoDBClient(localConfig(server.port));
    const wrong: [given: unknown, message: RegExp][] = [
      [plain, /create it with new DynamoDB\(\.\.\.\), or pass DynamoDBDocument\.from\(client\)$/],
      [DynamoDBDocumentClient.from(plain), /DynamoDBDocument\.from\(client\)$/],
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
      const [told] = await once(worker, 'message');
      assert.equal(await ended(worker), 0);
      return told;
    };
    // The first worker holds the lock for a minute.
    assert.equal(await strike(-180_000), 'imported');
    assert.equal(await strike(180_000), 'held');
    assert.equal(await strike(0), 'held');
  });

  test('4 processes count to 40 without a lost update', () => countTogether(server.url, 4, 10));

  test('none of four processes that compete for a lock starves', async () => {
    const outcomes = await takeTurns(server.url, 'shares', [1, 1, 1, 1], { duration: 6_000 });
    const turns = outcomes.map(({ fences }) => fences.length);
    assert.ok(Math.min(...turns) >= Math.max(...turns) / 2 - 1, `${turns}`);
  });
});
