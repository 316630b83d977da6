/** Runs the program of docs/recipes.md that fills a cache, in several processes with 200 requests each. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { createClient } from 'redis';
import { eventually } from '../../../src/testing/fixture.js';
import { relocated } from '../../support/documents.js';
import { startRedis } from '../../support/servers.js';
import { Project, shown } from './reader.js';

/** Logs each step. The test ends the work by setting the key `end` with the process's id. */
const probes = `
  import { subscribe } from 'dlock-js';
  subscribe('granted', () => console.error('granted'));
  async function work() {
    console.error('working', process.pid);
    let value;
    while (!(value = await cache.get('end ' + process.pid))) await sleep(20);
    if (value === 'fail') throw new Error('the work has failed');
    return value;
  }
`;
const [recipe = ''] = shown('docs/recipes.md', 'ts');
const program = (probes + recipe)
  .replace('await sleep(300', 'await work(300')
  // On a busy machine, the processes may start many seconds apart.
  .replace(/(maxHold|wait): '\w+'/g, "$1: '5m'")
  // A request that has failed is sent again.
  .replace("cached('token')", "$&.catch(() => (console.error('failed'), $&))");

describe('600 requests find the cache empty', { concurrency: true }, () => {
  for (const [fate, title] of Object.entries({
    succeeds: 'one of them fills it, and each process takes the lock only once',
    fails: 'if the work fails, another process fills it',
    dies: 'if the working process is killed, another one fills it',
  })) {
    test(title, async () => {
      await using server = await startRedis();
      const client = await createClient({ url: server.url }).connect();
      using _client = { [Symbol.dispose]: () => client.destroy() };
      using project = new Project({});
      const addresses = { '127.0.0.1:6379': new URL(server.url).host };
      await project.save('cache.mjs', relocated(program, addresses));
      const processes = [1, 2, 3].map(() => project.start('cache.mjs'));
      const workers = () =>
        processes.flatMap((each) => each.logged().match(/(?<=^working )\d+/gm) ?? []);
      await eventually('one works', () => workers().length > 0, 100_000);

      const [first] = workers();
      // With their places in the queue, the others come before a retry of the first.
      const queue = '\0\0\0\0dlock:fill token';
      await eventually('two have places', async () => (await client.zCard(queue)) === 2, 100_000);
      const waiting = processes.filter((each) => !each.logged().includes('working'));
      if (fate === 'dies') process.kill(Number(first), 'SIGKILL');
      else await client.set(`end ${first}`, fate === 'fails' ? 'fail' : 'fresh');
      if (fate !== 'succeeds') {
        await eventually('another one works', () => workers().length > 1, 100_000);
        await client.set(`end ${workers().find((pid) => pid !== first)}`, 'fresh');
      }

      for (const each of fate === 'dies' ? waiting : processes) {
        await each.prints(1);
        await each.ends();
        assert.equal(each.printed(), 'fresh\n');
        const count = (line: string) => each.logged().split(`${line}\n`).length - 1;
        if (fate === 'fails' && !waiting.includes(each)) assert.equal(count('failed'), 200);
        else assert.deepEqual([count('granted'), count('failed')], [1, 0]);
      }
      assert.equal(workers().length, fate === 'succeeds' ? 1 : 2);
    });
  }
});

test('if the work hangs, another process fills the cache before its wait ends', async () => {
  await using server = await startRedis();
  using project = new Project({});
  const healthy = relocated(recipe, { '127.0.0.1:6379': new URL(server.url).host });
  // The timer keeps the process and its lease alive. With a bare promise, this test would pass without `maxHold`.
  const hang = "function hang() { console.log('hanging'); return sleep(3_600_000); }";
  await project.save('hanging.mjs', hang + healthy.replace('await sleep(300', 'await hang(300'));
  await project.save('healthy.mjs', healthy);

  const first = project.start('hanging.mjs');
  await first.prints(1);
  assert.equal(first.printed(), 'hanging\n');
  const second = project.start('healthy.mjs');
  await second.prints(1);
  await second.ends();
  assert.equal(second.printed(), 'new\n');
});
