/** The queue of a MemcacheStore, with real processes, also of the released version, which does not know the queue. */
import assert from 'node:assert/strict';
import { after, describe, test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { acquire } from 'dlock-js';
import { MemcacheStore } from 'dlock-js/memcache';
import { build } from 'esbuild';
import { execa } from 'execa';
import { MemcacheClient } from 'memcache-client';
import { thief } from '../../../../src/testing/fixture.js';
import { say } from '../../../support/memcached-talk.js';
import { temporaryDirectory } from '../../../support/servers/directories.js';
import { sharedMemcached } from '../../../support/servers.js';
import { lineUp, startTaker } from '../shared/turn-taker.js';

const address = await sharedMemcached();
const client = new MemcacheClient({ server: address });
after(() => client.shutdown());
const store = new MemcacheStore(client);

/** Returns how many tokens wait for a lock. The queue also contains the holder, at its start. */
async function waiting(name: string): Promise<number> {
  const key = Buffer.from(`dlock:¶${name}`).toString('latin1');
  const [, ids = ''] =
    /\r\n(.*)\r\nEND/.exec(await say(address, `get ${key}\r\n`, /END\r\n$/)) ?? [];
  return ids.split(' ').length - 1;
}

async function lineUpFor(name: string, count: number) {
  assert.equal((await store.acquire(name, thief, 600_000)).granted, true);
  const start = () => startTaker('', `memcache://${address}`, name);
  return lineUp(Array(count).fill(start), () => waiting(name));
}

test('memcached: processes get the lock in the order in which they began to wait', async () => {
  const takers = await lineUpFor(`order.${process.pid}`, 4);
  await store.release(`order.${process.pid}`, thief);
  const outcomes = await Promise.all(takers.map(({ outcome }) => outcome()));
  const times = outcomes.map(({ times: [at = NaN] }) => at);
  assert.deepEqual(times, times.toSorted());
});

test('memcached: if the next process is killed, the one behind it gets the lock about two seconds later', async () => {
  const [next, behind] = await lineUpFor(`killed.${process.pid}`, 2);
  await next.end('SIGKILL');
  const start = performance.now();
  await store.release(`killed.${process.pid}`, thief);
  await behind.outcome();
  const waited = performance.now() - start;
  assert.ok(waited < 5_000, `${waited} ms`);
});

const root = fileURLToPath(new URL('../../../../', import.meta.url));
const commit = 'b9411dd';
const { failed: isUnknown } = await execa('git', ['cat-file', '-e', `${commit}^{commit}`], {
  cwd: root,
  reject: false,
});
const skip = isUnknown && `the git history here lacks ${commit}, the released version`;

describe('memcached: with the released version', { skip }, () => {
  test('both versions exclude each other, and both get the lock regularly', async () => {
    const folder = temporaryDirectory();
    const unpack = `git archive ${commit} src | tar -x -C "$1"`;
    await execa('sh', ['-c', unpack, 'sh', folder], { cwd: root });
    const outfile = `${folder}/released.mjs`;
    const contents = `export * from './src/index.ts'; export * from './src/stores/memcache.ts';`;
    const how = { bundle: true, platform: 'node', format: 'esm', target: 'node20.11' } as const;
    await build({ stdin: { contents, resolveDir: folder }, outfile, ...how });
    const released = await import(pathToFileURL(outfile).href);
    let holders = 0;
    let isOver = false;
    const loop = async (version: {
      acquire: typeof acquire;
      MemcacheStore: typeof MemcacheStore;
    }) => {
      // Each has a store of its own, so that it has a local queue of its own, as in another process.
      const own = new version.MemcacheStore(client);
      let turns = 0;
      for (; !isOver; turns++) {
        const lease = await version.acquire(own, `mixed.${process.pid}`);
        holders += 1;
        assert.equal(holders, 1);
        await delay(20);
        holders -= 1;
        await lease.release();
      }
      return turns;
    };
    const today = { acquire, MemcacheStore };
    const loops = [today, today, today, released, released, released].map(loop);
    await delay(15_000);
    isOver = true;
    const turns = await Promise.all(loops);
    assert.ok(
      Math.min(...turns) >= 5,
      `current: ${turns.slice(0, 3)}, released: ${turns.slice(3)}`,
    );
  });
});
