/** Which endpoint of etcd gets a request. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { test } from 'node:test';
import { Gateway } from '../../../../src/stores/etcd/gateway.js';

test('a stream uses the endpoint to which the login has switched', async (t) => {
  const start = async (isUp: boolean) => {
    const server = createServer((request, response) => {
      if (isUp) response.end(JSON.stringify({ token: 'x' }));
      else request.destroy();
    });
    await once(server.listen(0, '127.0.0.1'), 'listening');
    t.after(() => server.close().closeAllConnections());
    return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  };
  const [down, up] = [await start(false), await start(true)];
  const credentials = { user: 'dlock', password: 'x' };
  const gateway = new Gateway([down, up], { timeout: 5_000, tls: {}, credentials });
  const { request } = await gateway.open('watch', '{}');
  assert.equal(`http://${request.getHeader('host')}`, up);
  request.destroy();
});
