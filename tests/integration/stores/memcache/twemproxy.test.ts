/** Memcached behind twemproxy, which closes the connection after a command that it cannot parse. */
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { tryAcquire } from 'dlock-js';
import { thief } from '../../../../src/testing/fixture.js';
import { clients } from '../../../support/clients.js';
import { allKeys } from '../../../support/memcached-talk.js';
import { startTwemproxy } from '../../../support/servers/twemproxy.js';
import { startMemcached } from '../../../support/servers.js';

const server = await startMemcached();
const proxy = await startTwemproxy('memcached', server.port);
const client = await clients['memcache-client'](`memcache://127.0.0.1:${proxy.port}`);
after(async () => {
  await client.close();
  await Promise.all([proxy.stop(), server.stop()]);
});
const store = client.createStore();

test('a lock is taken, extended and freed', async () => {
  for (let round = 0; round < 2; round++) {
    const lease = await tryAcquire(store, 'import');
    assert.ok(lease);
    await lease.extend();
    assert.equal(await lease.release(), true);
  }
});

test('a queue is deleted when its last process leaves it', async () => {
  const waiter = 'a'.repeat(32);
  const queues = async () => (await allKeys(server.address)).filter((key) => key.includes('¶'));
  await store.acquire('awaited', thief, 60_000);
  await store.acquire('awaited', waiter, 60_000, 5_000);
  assert.equal((await queues()).length, 1);
  await store.release('awaited', waiter);
  assert.deepEqual(await queues(), []);
});
