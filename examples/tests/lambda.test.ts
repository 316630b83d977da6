/** The example for AWS Lambda, on processes that are suspended and resumed as Lambda does with its machines. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { after, afterEach, test } from 'node:test';
import { DynamoDB } from '@aws-sdk/client-dynamodb';
import { acquire } from '../../src/api/acquire.js';
import { periodLock } from '../../src/base/arguments/names.js';
import { DynamoStore } from '../../src/stores/dynamodb/index.js';
import { eventually } from '../../src/testing/fixture.js';
import { passOn, startProxy } from '../../tests/support/proxy/proxy.js';
import { localConfig, startDynamodb } from '../../tests/support/servers/dynamodb.js';
import { ended, forkWorker } from '../../tests/support/workers.js';

const server = await startDynamodb();
/** While set, DynamoDB's answer to a write of the orders is lost. */
let writesHang = false;
const proxy = await startProxy(server.port, (link) => {
  link.client.on('data', (bytes) => {
    if (writesHang && bytes.includes('"TableName":"orders"')) link.server.unpipe();
  });
  passOn(link);
});
const client = new DynamoDB(localConfig(server.port));
const store = new DynamoStore(client);
await client.createTable({
  TableName: 'orders',
  BillingMode: 'PAY_PER_REQUEST',
  AttributeDefinitions: [{ AttributeName: 'hour', AttributeType: 'S' }],
  KeySchema: [{ AttributeName: 'hour', KeyType: 'HASH' }],
});
after(async () => {
  client.destroy();
  await proxy[Symbol.asyncDispose]();
  await server[Symbol.asyncDispose]();
});
const imported = async (hour: string) =>
  (await client.getItem({ TableName: 'orders', Key: { hour: { S: hour } } })).Item?.orders?.S;

/** The environment of a Lambda function, with the address of the local DynamoDB. */
const lambda = {
  AWS_REGION: 'local',
  AWS_ACCESS_KEY_ID: 'none',
  AWS_SECRET_ACCESS_KEY: 'none',
  AWS_ENDPOINT_URL: `http://127.0.0.1:${proxy.port}`,
  AWS_EC2_METADATA_DISABLED: 'true',
};

/** The server with the orders. It answers at once if `answer` is set. Otherwise the test answers `pending`. */
let answer: string | undefined;
const pending: ServerResponse[] = [];
const orders = createServer((_request, response) => {
  if (answer !== undefined) response.end(answer);
  else pending.push(response);
}).listen(0, '127.0.0.1');
await once(orders, 'listening');
after(() => {
  orders.close();
  orders.closeAllConnections();
});

afterEach(async () => {
  answer = undefined;
  writesHang = false;
  pending.length = 0;
  // A killed machine leaves its lock behind.
  await client.deleteItem({ TableName: 'dlock_locks', Key: { name: { S: 'import' } } });
});

async function startMachine() {
  const { port } = orders.address() as AddressInfo;
  const ordersUrl = `http://127.0.0.1:${port}/orders`;
  const env = { ...process.env, ...lambda, ORDERS_URL: ordersUrl };
  const file = new URL('lambda-machine.ts', import.meta.url);
  const machine = forkWorker(file, [], { env, stdio: ['ignore', 'ignore', 'ignore', 'ipc'] });
  after(() => machine.kill('SIGKILL'));
  await once(machine, 'message');
  return {
    /** Calls the handler with a time limit, by default the longest that Lambda allows. */
    async call(time: string, limit = 900_000): Promise<string> {
      machine.send({ time, limit });
      const [result] = await once(machine, 'message');
      return result;
    },
    freeze: () => machine.kill('SIGSTOP'),
    thaw: () => machine.kill('SIGCONT'),
    async kill() {
      machine.kill('SIGKILL');
      await ended(machine);
    },
  };
}

const ordersRequested = () =>
  eventually('a machine requests the orders', () => pending.length === 1, 30_000);

test('each hour is imported once, and a machine that is frozen between two calls holds no lock', async () => {
  const [one, two] = await Promise.all([startMachine(), startMachine()]);
  const first = one.call('2026-11-24T05:00:00Z');
  await ordersRequested();
  assert.equal(await two.call('2026-11-24T05:00:00Z'), 'Error: Another call is importing');
  pending.shift()?.end('of five');
  assert.equal(await first, 'imported');

  one.freeze();
  answer = 'of six';
  assert.equal(await two.call('2026-11-24T05:00:00Z'), 'done');
  assert.equal(await two.call('2026-11-24T06:00:00Z'), 'imported');
  // Its connections were closed during the freeze.
  proxy.cut();
  one.thaw();
  answer = 'of seven';
  assert.equal(await one.call('2026-11-24T07:00:00Z'), 'imported');
  assert.equal(await imported('2026-11-24T05:00:00Z'), 'of five');
  assert.equal(await imported('2026-11-24T06:00:00Z'), 'of six');
  assert.equal(await imported('2026-11-24T07:00:00Z'), 'of seven');
});

test('a machine that is frozen in the middle of a call writes nothing after it resumes', async () => {
  const time = '2026-11-24T08:00:00Z';
  const [one, two] = await Promise.all([startMachine(), startMachine()]);
  const frozen = one.call(time);
  await ordersRequested();
  one.freeze();
  answer = 'by the second';
  // Lambda repeats a call after a minute.
  await (await acquire(store, 'import', { wait: '1m' })).release();
  assert.equal(await two.call(time), 'imported');
  pending.shift()?.end('by the first');
  one.thaw();
  assert.match(await frozen, /^LeaseLostError/);
  assert.equal(await imported(time), 'by the second');
});

test('the locks of a killed machine expire before Lambda repeats the call', async () => {
  const time = '2026-11-24T09:00:00Z';
  const machine = await startMachine();
  void machine.call(time);
  await ordersRequested();
  await machine.kill();
  for (const name of ['import', periodLock('import', time)]) {
    const attempt = await store.acquire(name, 'probe', 1_000);
    assert.ok(!attempt.granted && Number(attempt.retryAfter) < 60_000, JSON.stringify(attempt));
  }
});

test('a call fails while another hour is being imported, and its repetition imports its hour', async () => {
  const [ten, eleven] = ['2026-11-24T10:00:00Z', '2026-11-24T11:00:00Z'];
  const [one, two] = await Promise.all([startMachine(), startMachine()]);
  const first = one.call(ten);
  await ordersRequested();
  assert.equal(await two.call(eleven), 'Error: Another call is importing');
  pending.shift()?.end('of ten');
  assert.equal(await first, 'imported');
  answer = 'of eleven';
  assert.equal(await two.call(eleven), 'imported');
  assert.deepEqual([await imported(ten), await imported(eleven)], ['of ten', 'of eleven']);
});

test('an error page of the source is not stored, and the hour is not marked as done', async () => {
  const time = '2026-11-24T12:00:00Z';
  const machine = await startMachine();
  const call = machine.call(time);
  await ordersRequested();
  pending.shift()?.writeHead(503).end('Service Unavailable');
  assert.match(await call, /^Error: .* 503$/);
  assert.equal(await imported(time), undefined);
  answer = 'of twelve';
  assert.equal(await machine.call(time), 'imported');
  assert.equal(await imported(time), 'of twelve');
});

test('the deadline ends a write that gets no answer, and the repetition imports the hour', {
  timeout: 60_000,
}, async () => {
  const time = '2026-11-24T13:00:00Z';
  const machine = await startMachine();
  [answer, writesHang] = ['of thirteen', true];
  assert.equal(await machine.call(time, 8_000), 'AbortError: Request aborted');
  writesHang = false;
  assert.equal(await machine.call(time), 'imported');
});
