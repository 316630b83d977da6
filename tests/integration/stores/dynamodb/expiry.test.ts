/**
 * The deletion of unused locks by the time to live of the table. dynalite deletes nothing by itself, so these tests
 * check the attribute that DynamoDB reads, and delete items in its place.
 */
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { after, afterEach, beforeEach, mock, test } from 'node:test';
import { DynamoDB, type PutItemInput } from '@aws-sdk/client-dynamodb';
import { DynamoStore, schema } from 'dlock-js/dynamodb';
import { thief } from '../../../../src/testing/fixture.js';
import { localConfig, startDynamodb } from '../../../support/servers/dynamodb.js';
import { day } from '../../../support/wall-clock.js';

const server = await startDynamodb();
const connect = () => new DynamoDB(localConfig(server.port));
/** Only `store` uses `raced`, so a test can intercept its requests. */
const [client, raced] = [connect(), connect()];
after(async () => {
  for (const each of [client, raced]) each.destroy();
  await server[Symbol.asyncDispose]();
});

const minute = 60_000;
const holder = 'a'.repeat(32);
const { TableName, TimeToLiveSpecification } = schema();
const store = new DynamoStore(raced, { timeout: minute });
const other = new DynamoStore(client, { timeout: minute });
/** The fence of each lock at the start. It is ahead of the clock, so that the next one is larger by exactly one. */
const ahead = (Date.now() + day) * 1_000;

let lock: string;
const key = () => ({ name: { S: lock } });
const remove = () => client.deleteItem({ TableName, Key: key() });

// Each test begins with a lock that DynamoDB may delete.
beforeEach(async () => {
  lock = randomUUID();
  const dlock = { S: JSON.stringify({ fence: ahead, holders: [], queue: [] }) };
  await client.putItem({ TableName, Item: { ...key(), dlock, expires: { N: '1' } } });
});
afterEach(() => mock.restoreAll());

/** Runs `meanwhile` between the next read of `store` and its write. */
function beforeWrite(meanwhile: () => Promise<unknown>): void {
  const write = (input: PutItemInput) => meanwhile().then(() => client.putItem(input));
  mock.method(raced, 'putItem').mock.mockImplementationOnce(write as never);
}

const uses: [what: string, days: number, use: () => Promise<unknown>][] = [
  ['its holder expires', 3, () => store.acquire(lock, holder, 2 * day)],
  [
    'the last of its holders expires',
    3,
    async () => {
      await store.acquireShared(lock, holder, minute, 2);
      await store.acquireShared(lock, thief, 2 * day, 2);
    },
  ],
  [
    'its release',
    1,
    () => store.acquire(lock, holder, day).then(() => store.release(lock, holder)),
  ],
];
for (const [what, days, use] of uses) {
  test(`dynamodb: the table may delete a lock only a day after ${what}`, async () => {
    await use();
    const { Item } = await client.getItem({ TableName, Key: key() });
    const expires = 1_000 * Number(Item?.[TimeToLiveSpecification.AttributeName]?.N);
    assert.equal(Math.round((expires - Date.now()) / (day / 24)), 24 * days);
  });
}

test('dynamodb: until a released lock is deleted, it keeps a fence that is ahead of the clock', async () => {
  await store.acquire(lock, holder, minute);
  await store.release(lock, holder);
  assert.deepEqual(await store.acquire(lock, holder, minute), { granted: true, fence: ahead + 3 });
});

test('dynamodb: an attempt is refused if the unused lock that it has read is deleted and taken', async () => {
  beforeWrite(() => remove().then(() => other.acquire(lock, thief, minute)));
  assert.equal((await store.acquire(lock, holder, minute)).granted, false);
});

test('dynamodb: an extension does not bring back a lock that is deleted after its read', async () => {
  await store.acquire(lock, holder, minute);
  beforeWrite(remove);
  assert.equal(await store.extend(lock, holder, minute), false);
});

test('dynamodb: no write repeats an earlier state, on which a late copy of another write would succeed', async () => {
  await store.acquire(lock, holder, minute);
  const states = new Set<string | undefined>();
  // The service tells whole seconds, so most of these extensions write the same expiry.
  for (let count = 0; count < 5; count++) {
    await store.extend(lock, holder, minute);
    const { Item } = await client.getItem({ TableName, Key: key(), ConsistentRead: true });
    states.add(Item?.dlock?.S);
  }
  assert.equal(states.size, 5);
});
