/**
 * Takes locks through the clients that only have `send()`. For them the store imports the SDK, which it finds only from
 * a bundle in `tests/`. Argument: the options of the client, in JSON.
 */
import assert from 'node:assert/strict';
import { DynamoDBClient } from '@aws-sdk/client-dynamodb';
import { DynamoDBDocumentClient, PutCommand } from '@aws-sdk/lib-dynamodb';
import { locked, tryAcquire } from 'dlock-js';
import { DynamoStore, schema } from 'dlock-js/dynamodb';

const plain = new DynamoDBClient(JSON.parse(`${process.argv[2]}`));
const marshallOptions = { removeUndefinedValues: true };
const documents = DynamoDBDocumentClient.from(plain, { marshallOptions });
for (const client of [plain, documents]) {
  const store = new DynamoStore(client, { timeout: 20_000 });
  const outcome = await locked(store, 'plain', () => tryAcquire(new DynamoStore(plain), 'plain'));
  assert.deepEqual(outcome, { ran: true, value: null });
}
const Item = { name: 'order', address: { floor: undefined } };
await documents.send(new PutCommand({ TableName: schema().TableName, Item }));
plain.destroy();
