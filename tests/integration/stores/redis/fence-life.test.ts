/** How long Redis keeps the key of a fence. The store has only the documented rights. */
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { once } from 'dlock-js';
import { RedisStore } from 'dlock-js/redis';
import { createClient } from 'redis';
import { useClock } from '../../../../src/base/time/clock.js';
import { FakeClock } from '../../../support/fake-clock.js';
import { documentedRights } from '../../../support/rights.js';
import { startRedis } from '../../../support/servers.js';

const minute = 60_000;
const server = await startRedis();
const admin = await createClient({ url: server.url }).connect();
const [rights = []] = await documentedRights();
await admin.sendCommand(['ACL', ...rights]);
const logIn = (username: string) =>
  createClient({ url: server.url, username, password: 'secret' }).connect();
const client = await logIn('dlock');
const store = new RedisStore(client);
after(async () => {
  client.destroy();
  admin.destroy();
  await server.stop();
});

const minutesOf = async (name: string) =>
  Math.round((await admin.pTTL(`\0dlock:${name}`)) / minute);

test('the key stays for the ttl and ten minutes, however the lock was taken', async () => {
  await store.acquire('tried', 'a', 5 * minute);
  await store.acquire('awaited', 'a', 5 * minute, 1_000);
  await store.acquireShared('shared', 'a', 5 * minute, 2);
  for (const name of ['tried', 'awaited', 'shared']) {
    assert.equal(await store.release(name, 'a'), true);
    assert.equal(await minutesOf(name), 15, name);
  }
});

test('the key outlives the record of a period by ten minutes', async () => {
  await once(store, 'job', '2026-11-24', () => {}, { retain: '1h' });
  assert.equal(await minutesOf('\0\0["job","2026-11-24"]'), 70);
});

test('a short lease on a shared lock leaves the key for the longer one', async () => {
  await store.acquireShared('readers', 'long', 60 * minute, 2);
  await store.acquireShared('readers', 'short', minute, 2);
  await store.extend('readers', 'short', minute, 2);
  assert.equal(await minutesOf('readers'), 70);
});

test('an extension keeps the key, alone or in a batch, and with or without an owner', async () => {
  const extensions = {
    anonymous: (ttl: number) => store.extend('anonymous', 'a', ttl, 1),
    owned: (ttl: number) => store.extend('owned', 'a', ttl, 1, { label: 'web-3', since: 0 }),
  };
  for (const [name, extend] of Object.entries(extensions)) {
    await store.acquire(name, 'a', minute);
    await extend(20 * minute);
    assert.equal(await minutesOf(name), 30, name);
  }
  await Promise.all(Object.values(extensions).map((extend) => extend(40 * minute)));
  assert.deepEqual(await Promise.all(Object.keys(extensions).map(minutesOf)), [50, 50]);
});

test('the key of a fence that is ahead of the clock stays longer by that much', async () => {
  await admin.set('\0dlock:ahead', `${(Date.now() + 60 * minute) * 1_000 + 123}`);
  await store.acquire('ahead', 'a', minute);
  await store.extend('ahead', 'a', minute, 1);
  assert.equal(await minutesOf('ahead'), 71);
});

test('the key stays for a day at most', async () => {
  await store.acquire('long', 'a', 2 ** 50);
  assert.equal(await minutesOf('long'), 24 * 60);
  await store.extend('long', 'a', 2 ** 50, 1);
  assert.equal(await minutesOf('long'), 24 * 60);
});

test('a user without the right to the key can still extend a lease', async (t) => {
  await admin.sendCommand('ACL SETUSER narrow on >secret ~dlock:* +@all'.split(' '));
  const narrow = await logIn('narrow');
  t.after(() => narrow.destroy());
  await store.acquire('adopted', 'a', minute);
  assert.equal(await new RedisStore(narrow).extend('adopted', 'a', minute, 1), true);
});

test('a user without the right to TIME cannot get the fence of the previous holder by asking twice', async (t) => {
  await admin.sendCommand('ACL SETUSER timeless on >secret ~* +@all -time'.split(' '));
  const timeless = await logIn('timeless');
  t.after(() => timeless.destroy());
  await store.acquire('repeated', 'a', minute);
  await store.release('repeated', 'a');
  for (const patience of [undefined, undefined, 1_000, 1_000]) {
    await assert.rejects(new RedisStore(timeless).acquire('repeated', 'b', minute, patience));
  }
  assert.equal(await admin.get('dlock:repeated'), null);
});

test('through a command function, an extension and the request for its fence share a round trip', async () => {
  await store.acquire('apart', 'a', minute);
  const events: string[] = [];
  const byFunction = new RedisStore(async (command, args) => {
    events.push('sent');
    const reply = await client.sendCommand([command, ...args]);
    events.push('answered');
    return reply;
  });
  assert.equal(await byFunction.extend('apart', 'a', 20 * minute, 1), true);
  assert.deepEqual(events, ['sent', 'sent', 'answered', 'answered']);
  assert.equal(await minutesOf('apart'), 30);
  assert.ok((await admin.pTTL('dlock:apart')) <= 20 * minute, 'only the fence stays longer');
});

test('a request for the fence that hangs does not delay the news of a loss', {
  timeout: 30_000,
}, async (t) => {
  const hanging = new RedisStore((command, args) =>
    args[1] === '1' ? new Promise(() => {}) : client.sendCommand([command, ...args]),
  );
  // No time passes, so the wait for that request would never end.
  new FakeClock().install();
  t.after(() => useClock());
  assert.equal(await hanging.extend('never held', 'a', minute, 1), false);
});
