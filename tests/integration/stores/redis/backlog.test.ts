/** In each turn of the event loop, node-redis writes only as much as its socket buffers. */
import assert from 'node:assert/strict';
import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import type { Socket } from 'node:net';
import { getDefaultHighWaterMark } from 'node:stream';
import { test } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { openStore } from 'dlock-js/open';
import { RedisStore } from 'dlock-js/redis';
import { createClient } from 'redis';
import { thief } from '../../../../src/testing/fixture.js';
import { startRedis } from '../../../support/servers.js';

test('the client of openStore writes all attempts that may be in flight at once, so that none pile up', async (t) => {
  await using server = await startRedis();
  const sockets: Socket[] = [];
  const note = (message: unknown) => sockets.push((message as { socket: Socket }).socket);
  subscribe('net.client.socket', note);
  t.after(() => unsubscribe('net.client.socket', note));
  const written = () => sockets.reduce((sum, { bytesWritten = 0 }) => sum + bytesWritten, 0);
  await using store = await openStore(server.url);
  await store.acquire('first', thief, 1_000);
  const before = written();
  const length = Number(store.maxAttemptsInFlight);
  const attempts = Array.from({ length }, (_, index) => store.acquire(`${index}`, thief, 1_000));
  for (let turn = 0; turn < 2; turn++) await nextTurn();
  const early = written();
  await Promise.all(attempts);
  assert.ok(early > before);
  assert.equal(written(), early);
});

test('on a default client, a renewal and a command of the application overtake most waiting attempts', async (t) => {
  await using server = await startRedis();
  const client = await createClient({ url: server.url })
    .on('error', () => {})
    .connect();
  t.after(() => client.destroy());
  const store = new RedisStore(client);
  await store.acquire('held', 'holder', 60_000);
  // Each attempt has about a thirtieth of the bytes that the client writes in a turn.
  const padding = 'x'.repeat(getDefaultHighWaterMark(false) / 64);
  let granted = 0;
  const attempts = Array.from({ length: 1_000 }, async (_, index) => {
    if ((await store.acquire(`${padding}${index}`, thief, 60_000)).granted) granted += 1;
  });
  await nextTurn();
  const overtaking = [store.extend('held', 'holder', 60_000), client.ping()];
  const grantedBefore = await Promise.all(overtaking.map((each) => each.then(() => granted)));
  await Promise.all(attempts);
  assert.ok(Math.max(...grantedBefore) < 500, `${grantedBefore}`);
  assert.equal(granted, 1_000);
});
