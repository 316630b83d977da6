/** The connections that receive notifications from PostgreSQL. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { type AddressInfo, createServer, type Socket } from 'node:net';
import process from 'node:process';
import { type TestContext, test } from 'node:test';
import { Client } from 'pg';
import { listenerOfPg } from '../../../../src/stores/postgres/listen-adapters.js';
import { eventually } from '../../../../src/testing/fixture.js';

/** Connects to a server that never closes its side of a connection. */
async function listenToSilentServer(t: TestContext) {
  let accepted: Socket | undefined;
  const server = createServer({ allowHalfOpen: true }, (socket) => {
    accepted = socket.on('error', () => {}).resume();
    accepted.unref();
  });
  t.after(() => {
    accepted?.destroy();
    server.close();
  });
  server.listen(0, '127.0.0.1');
  await once(server, 'listening');
  const { port } = server.address() as AddressInfo;
  const client = new Client({ host: '127.0.0.1', port });
  const open = listenerOfPg(() => client);
  const connection = open({ heard() {}, lost() {}, resumed() {} });
  void connection.listen(['mailbox']);
  await eventually('it is connected', () => accepted !== undefined);
  return { client, connection };
}

test('pg: a broken connection is closed even if the server never closes its side', async (t) => {
  const { client, connection } = await listenToSilentServer(t);
  let isClosed = false;
  client.once('end', () => {
    isClosed = true;
  });
  connection.close(true);
  await eventually('it is closed', () => isClosed);
});

test('pg: a closed connection does not keep the process alive if the server has vanished', async (t) => {
  const { client, connection } = await listenToSilentServer(t);
  const keepsAlive = () => process.getActiveResourcesInfo().includes('TCPSocketWrap');
  assert.ok(keepsAlive());
  connection.close(false);
  await eventually('the process could end', () => !keepsAlive());
  client.connection.stream.destroy();
});
