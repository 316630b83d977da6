/** Servers whose clocks differ by minutes run an hourly import, one after another. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { sharedMemcached, sharedRedis } from '../../../support/servers.js';
import { ended, nextMessage, startWorker } from '../../../support/workers.js';

const minutes = 60_000;

/** The outcome of the import on a server whose clock is ahead by this much. */
async function strike(url: string, ahead: number, name: string, way: string): Promise<string> {
  const file = new URL('./workers/late-server.ts', import.meta.url);
  const worker = startWorker(file, url, `${ahead}`, name, way);
  const told = await nextMessage<string>(worker);
  assert.equal(await ended(worker), 0);
  return told;
}

for (const [store, address] of [
  ['redis', await sharedRedis()],
  ['memcached', `memcache://${await sharedMemcached()}`],
] as const) {
  for (const [way, outcome] of [
    ['minHold', 'held'],
    ['once', 'done'],
  ] as const) {
    test(`${store}, ${way}: a server whose clock is three minutes off gets "${outcome}"`, async () => {
      const name = `clocks ${way} ${process.pid}`;
      assert.equal(await strike(address, 0, name, way), 'imported');
      assert.equal(await strike(address, -3 * minutes, name, way), outcome);
      assert.equal(await strike(address, 3 * minutes, name, way), outcome);
    });
  }
}
