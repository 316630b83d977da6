/** Memcached behind twemproxy, which closes the connection after a command that it cannot parse. */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { tryAcquire } from 'dlock-js';
import { thief } from '../../../../src/testing/fixture.js';
import { clients } from '../../../support/clients.js';
import { allKeys } from '../../../support/memcached-talk.js';
import { provide } from '../../../support/servers/install.js';
import { ask, onFreePort } from '../../../support/servers/ports.js';
import { startProcess } from '../../../support/servers/processes.js';
import { startMemcached } from '../../../support/servers.js';

/** @param server `host:port` of Memcached. */
async function startTwemproxy(server: string) {
  const program = 'nutcracker';
  await provide({ program, debianPackage: 'nutcracker' });
  const isUp = async (port: number) => (await ask(port, 'get nothing')) === 'END\r\n';
  return onFreePort((statisticsPort) => {
    const words = (host: string, port: number, folder = '') => {
      const file = join(folder, 'proxy.yml');
      writeFileSync(file, `pool:\n  listen: ${host}:${port}\n  servers:\n    - ${server}:1\n`);
      // Debian's defaults for these files need root.
      const ownFiles = ['-o', join(folder, 'proxy.log'), '-p', join(folder, 'proxy.pid')];
      return ['-c', file, ...ownFiles, '-a', host, '-s', `${statisticsPort}`];
    };
    return startProcess({ program, arguments: words, isUp }, []);
  });
}

const server = await startMemcached();
const proxy = await startTwemproxy(server.address);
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
