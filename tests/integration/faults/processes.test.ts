/** Processes that are stopped or killed, and clocks that jump or stop, on each store. */
import assert from 'node:assert/strict';
import type { ChildProcess } from 'node:child_process';
import { after, describe, type TestContext, test } from 'node:test';
import { pathToFileURL } from 'node:url';
import { assertTaken, eventually, takeWhenFree, thief } from '../../../src/testing/fixture.js';
import { connectStore } from '../../support/connect.js';
import { temporaryDirectory } from '../../support/servers/directories.js';
import { sharedMemcached, sharedRedis, startRedis } from '../../support/servers.js';
import { ended, nextMessage, startWorker } from '../../support/workers.js';

const directory = temporaryDirectory();

const ttl = 5_000;

/** The stores: URL, and whether they have fences. */
const stores = [
  { kind: 'redis', open: sharedRedis, fence: true },
  { kind: 'memcache', open: async () => `memcache://${await sharedMemcached()}` },
  { kind: 'file', open: async () => pathToFileURL(directory).href, fence: true },
  { kind: 'quorum', open: startQuorum },
];

/** Three servers, which stop at the end of the block. */
async function startQuorum(): Promise<string> {
  const servers = await Promise.all(Array.from({ length: 3 }, () => startRedis()));
  after(() => Promise.all(servers.map((server) => server.stop())));
  return servers.map(({ url }) => url).join();
}

/** A process that is killed when the test ends, in whatever way. */
function start(test: TestContext, program: string, ...args: string[]): ChildProcess {
  const worker = startWorker(new URL(`./workers/${program}.ts`, import.meta.url), ...args);
  test.after(() => worker.kill('SIGKILL'));
  return worker;
}

for (const { kind, open, fence = false } of stores) {
  describe(`${kind}: stopped and killed processes`, { concurrency: true }, async () => {
    const url = await open();
    const { store, close } = await connectStore(url);
    after(close);

    test('a process that was stopped for longer than its ttl knows at once that its lease is lost, and frees no other lock', async (t) => {
      const name = `sleeper ${process.pid}`;
      const worker = start(t, 'sleeper', url, name, `${ttl}`);
      assert.equal(await nextMessage(worker), 'held');
      worker.kill('SIGSTOP');
      const stopped = performance.now();
      const next = await takeWhenFree(store, name, thief);
      await eventually('the ttl has passed', () => performance.now() - stopped > ttl + 200);
      const answer = nextMessage(worker);
      worker.kill('SIGCONT');
      assert.deepEqual(await answer, { held: false, remaining: 0, aborted: true, released: false });
      assert.equal(await ended(worker), 0);
      await assertTaken(store, name);
      assert.equal(await store.release(name, next), true);
    });

    test('after a process was killed, the next one gets the lock after the ttl, with a higher fence', async (t) => {
      const name = `killed ${process.pid}`;
      const holder = start(t, 'holder', url, name, `${ttl}`);
      const last = await nextMessage<{ fence?: number }>(holder);
      holder.kill('SIGKILL');
      const token = await takeWhenFree(store, name, thief, (next) => {
        if (next.granted) assert.equal(Number(next.fence) > Number(last.fence), fence);
      });
      await store.release(name, token);
    });

    for (const [event, what] of [
      ['forth', 'the wall clock is set an hour ahead'],
      ['back', 'the wall clock is set back an hour'],
      ['stopped', 'the monotonic clock stands still'],
    ] as const) {
      test(`${what}: no lease outlives its deadline, and the loss is reported`, async (t) => {
        const worker = start(
          t,
          'clock-steps',
          url,
          `clock ${event} ${process.pid}`,
          `${ttl}`,
          event,
        );
        const answer = await nextMessage<Record<string, unknown>>(worker);
        assert.equal(await ended(worker), 0);
        const { heldAtOnce, taken, heldWhenTaken, isReported, renewedHeld, released } = answer;
        const shown = JSON.stringify(answer);
        assert.equal(heldAtOnce, event !== 'forth', shown);
        assert.equal(taken, event !== 'back' || kind !== 'file', shown);
        assert.equal(heldWhenTaken, false, shown);
        assert.ok(isReported, shown);
        assert.equal(renewedHeld, event !== 'forth', shown);
        assert.deepEqual(released, [false, event !== 'forth'], shown);
      });
    }
  });
}
