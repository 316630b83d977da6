/** A SocketSignal closes the sockets that were created with its signal. */
import { once } from 'node:events';
import { connect, createServer } from 'node:net';
import { test } from 'node:test';
import { SocketSignal } from '../../../src/open/backends/socket-signal.js';
import { eventually } from '../../../src/testing/fixture.js';
import { listenOnFreePort } from '../../support/servers/ports.js';

test('closeAll closes the present sockets, and those that are created later', async (t) => {
  const server = createServer((socket) => socket.on('error', () => {}).unref());
  const port = await listenOnFreePort(server);
  t.after(() => server.close());
  const sockets = new SocketSignal();
  const open = () => {
    const socket = connect({ host: '127.0.0.1', port, signal: sockets.signal });
    t.after(() => socket.destroy());
    return socket.on('error', () => {});
  };
  const present = open();
  await once(present, 'connect');
  sockets.closeAll();
  const later = open();
  await eventually('both are closed', () => present.closed && later.closed);
});
