/** Hands a lease over to another process. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { pathToFileURL } from 'node:url';
import { acquire, adopt } from 'dlock-js';
import { assertFree, assertTaken } from '../../../src/testing/fixture.js';
import { connectStore } from '../../support/connect.js';
import { temporaryDirectory } from '../../support/servers/directories.js';
import { sharedMemcached, sharedRedis } from '../../support/servers.js';
import { ended, nextMessage, startWorker } from '../../support/workers.js';

const directory = temporaryDirectory();

const adopter = new URL('./workers/adopter.ts', import.meta.url);
const urls = [
  pathToFileURL(directory).href,
  await sharedRedis(),
  `memcache://${await sharedMemcached()}`,
];

for (const url of urls) {
  test(`${new URL(url).protocol} another process adopts a lease with its fence, but not after its release`, async (t) => {
    const { store, close } = await connectStore(url);
    t.after(close);
    const name = `handed over ${process.pid}`;
    const lease = await acquire(store, name, { ttl: 600_000 });
    const ticket = lease.handOver();
    const worker = startWorker(adopter, url, JSON.stringify(ticket));
    t.after(() => worker.kill('SIGKILL'));
    assert.equal(await nextMessage(worker), `adopted ${lease.fence}`);
    await assertTaken(store, name);
    worker.send('release');
    assert.equal(await ended(worker), 0);
    assert.equal(await adopt(store, ticket), null);
    await assertFree(store, name);
  });
}
