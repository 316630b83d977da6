/** Processes that take the same two locks together, but name them in different orders. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { eventually, isFree, thief } from '../../../src/testing/fixture.js';
import { connectStore } from '../../support/connect.js';
import { sharedRedis } from '../../support/servers.js';
import { ended, nextMessage, startWorker } from '../../support/workers.js';

const file = new URL('./workers/pair-taker.ts', import.meta.url);

const url = await sharedRedis();
/** The clients of the four processes. */
const clients = ['node-redis 6', 'ioredis 6', 'node-redis 4', 'ioredis 5'];

/** A process that waits for the start signal. */
async function startTaker(client: string, url: string, names: string[], ttl: number, rounds = 1) {
  const child = startWorker(file, client, url, ...names, `${ttl}`, `${rounds}`);
  await nextMessage(child);
  const outcome = nextMessage<Record<string, number>[]>(child);
  // A killed process reports nothing.
  outcome.catch(() => {});
  return { child, begin: () => child.send('begin'), outcome };
}

describe('redis', () => {
  test('four processes take [a, b] and [b, a] 25 times each, without a deadlock', async () => {
    const [a, b] = [`a ${process.pid}`, `b ${process.pid}`];
    const starting = clients.map((client, index) =>
      startTaker(client, url, index % 2 ? [a, b] : [b, a], 30_000, 25),
    );
    const takers = await Promise.all(starting);
    for (const { begin } of takers) begin();
    const rounds = (await Promise.all(takers.map(({ outcome }) => outcome))).flat();
    assert.equal(rounds.length, 100);
    // Both locks were held together, so the fences of both have the same order.
    const of = (name: string) => (fences: Record<string, number>) => fences[name] ?? NaN;
    rounds.sort((one, two) => of(a)(one) - of(a)(two));
    for (const name of [a, b]) {
      const fences = rounds.map(of(name));
      const grow = fences.every((fence, index) => index === 0 || fence > Number(fences[index - 1]));
      assert.ok(grow, `${fences}`);
    }
  });

  test('if a process is killed while it holds one lock and waits for the other, the rest continue after its ttl', async (t) => {
    const ttl = 5_000;
    const [a, b] = [`killed a ${process.pid}`, `killed b ${process.pid}`];
    const { store, close } = await connectStore(url);
    t.after(close);
    assert.equal((await store.acquire(b, thief, 600_000)).granted, true);
    const takers = await Promise.all(
      clients.map((client, index) => startTaker(client, url, index % 2 ? [a, b] : [b, a], ttl, 5)),
    );
    const [victim, ...rest] = takers;
    victim?.begin();
    await eventually('the process holds the first lock', async () => !(await isFree(store, a)));
    for (const { begin } of rest) begin();
    victim?.child.kill('SIGKILL');
    if (victim) assert.equal(await ended(victim.child), 'SIGKILL');
    assert.equal(await store.release(b, thief), true);
    await Promise.all(rest.map(({ outcome }) => outcome));
  });
});
