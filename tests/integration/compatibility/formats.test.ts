/**
 * The items of DynamoDB and the documents of MongoDB, written by hand. Every later version must understand them, and
 * must write the fields that the last release reads.
 */
import assert from 'node:assert/strict';
import { after, describe, test } from 'node:test';
import { DynamoDB } from '@aws-sdk/client-dynamodb';
import type { LockStore } from 'dlock-js';
import { DynamoStore, schema } from 'dlock-js/dynamodb';
import { MongoStore } from 'dlock-js/mongodb';
import { MongoClient } from 'mongodb';
import { isFree } from '../../../src/testing/fixture.js';
import { Validity } from '../../../src/testing/timing.js';
import { localConfig, startDynamodb } from '../../support/servers/dynamodb.js';
import { startMongodb, withoutMongodb } from '../../support/servers/mongodb.js';

const [holder, reader, waiter] = ['a'.repeat(32), 'b'.repeat(32), 'c'.repeat(32)];
const long = 60_000;
const end = Date.now() + 3_600_000;
const fence = end * 1_000;

interface Place {
  readonly store: LockStore;
  /** Writes an exclusive lock, and one that two holders share while a third process waits. */
  write(): Promise<void>;
  /** The field names of a lock that is held, released, and waited for. */
  fieldsOf(name: string): Promise<string[]>;
  readonly fields: Readonly<Record<'held' | 'released' | 'awaited', string[]>>;
}

const shared = [
  [holder, { fence: fence - 1, isAlone: false, end }],
  [reader, { fence, isAlone: false, end }],
] as const;
const queue = [[waiter, { end, limit: 1, mailbox: 'of another process' }]] as const;

async function openDynamodb(): Promise<Place> {
  const server = await startDynamodb();
  const client = new DynamoDB(localConfig(server.port));
  after(async () => {
    client.destroy();
    await server[Symbol.asyncDispose]();
  });
  const { TableName } = schema();
  const put = (name: string, state: object) => {
    const values = { dlock: { S: JSON.stringify(state) }, expires: { N: `${end}` } };
    return client.putItem({ TableName, Item: { name: { S: name }, ...values } });
  };
  const fields = ['dlock', 'expires', 'name'];
  return {
    store: new DynamoStore(client),
    async write() {
      const alone = [[holder, { fence, isAlone: true, end }]];
      await put('alone', { fence, holders: alone, queue: [] });
      await put('shared', { fence, holders: shared, queue });
    },
    async fieldsOf(name) {
      const { Item } = await client.getItem({ TableName, Key: { name: { S: name } } });
      assert.deepEqual(Object.keys(JSON.parse(Item?.dlock?.S ?? '')), [
        'fence',
        'holders',
        'queue',
      ]);
      return Object.keys(Item ?? {}).sort();
    },
    fields: { held: fields, released: fields, awaited: fields },
  };
}

async function openMongodb(): Promise<Place> {
  const server = await startMongodb();
  const client = new MongoClient(server.url);
  after(async () => {
    await client.close();
    await server[Symbol.asyncDispose]();
  });
  const locks = client.db().collection<{ _id: string }>('locks');
  const entries = (all: typeof shared | typeof queue) =>
    all.map(([token, entry]) => ({ token, ...entry }));
  return {
    store: new MongoStore(locks),
    async write() {
      const ends = new Date(end);
      const both = { holders: entries(shared), queue: entries(queue), calls: [] };
      await locks.insertMany([
        { _id: 'alone', fence, ends, token: holder } as { _id: string },
        { _id: 'shared', fence, ends, ...both } as { _id: string },
      ]);
    },
    fieldsOf: async (_id) => Object.keys((await locks.findOne({ _id })) ?? {}).sort(),
    fields: {
      held: ['_id', 'ends', 'fence', 'token'],
      released: ['_id', 'ends', 'fence'],
      awaited: ['_id', 'calls', 'ends', 'fence', 'queue', 'token'],
    },
  };
}

for (const [title, open, skip] of [
  ['DynamoDB', openDynamodb, false],
  ['MongoDB', openMongodb, withoutMongodb],
] as const) {
  describe(`the format of ${title}`, { skip }, () => {
    test('is understood as it was written, and still has the same fields', async () => {
      const { store, write, fields, fieldsOf } = await open();
      await write();
      for (const name of ['alone', 'shared']) {
        assert.equal((await store.acquire(name, waiter, long)).granted, false);
        const again = await (name === 'alone'
          ? store.acquire(name, holder, long)
          : store.acquireShared?.(name, reader, long, 2));
        assert.deepEqual(again, { granted: true, fence });
        assert.equal(await store.extend(name, holder, long), true);
        assert.equal(await store.release(name, holder), true);
        assert.equal(await store.release(name, holder), false);
      }
      const reservation = new Validity(1_000);
      assert.equal(await store.release('shared', reader), true);
      assert.ok(
        !(await isFree(store, 'shared')) || reservation.mayHaveEnded,
        'a process is waiting',
      );
      const next = await store.acquire('shared', waiter, long);
      assert.ok(next.granted && Number(next.fence) > fence);

      await store.acquire('import', holder, long);
      assert.deepEqual(await fieldsOf('import'), fields.held);
      await store.release('import', holder);
      assert.deepEqual(await fieldsOf('import'), fields.released);
      await store.acquire('import', holder, long);
      await store.acquire('import', waiter, long, long);
      assert.deepEqual(await fieldsOf('import'), fields.awaited);
    });
  });
}
