import { describe, type TestContext, test } from 'node:test';
import { eventually } from '../../../src/testing/fixture.js';
import { startProxy } from '../../support/proxy/proxy.js';
import { sharedRedis, startRedis } from '../../support/servers.js';
import { Reign, startLeader } from './leaders.js';

const ttl = 6_000;

let names = 0;

/** Two processes: the first one leads, through `url`, and the second one waits. */
async function startTwo(test: TestContext, url: string, other = url, life = ttl) {
  const name = `lead ${process.pid}.${++names}`;
  const reign = new Reign();
  const first = startLeader(test, reign, url, name, `${life}`);
  await first.leads();
  const second = startLeader(test, reign, other, name, `${life}`);
  await second.waits();
  return { reign, first, second };
}

const url = await sharedRedis();

describe('if the leader', { concurrency: 2 }, () => {
  test('returns, another process leads without waiting for the ttl', async (t) => {
    const { reign, first, second } = await startTwo(t, url, url, 600_000);
    await first.stop();
    await second.leads();
    await second.stop();
    reign.assertApart(2);
  });

  test('is frozen, another process leads, and the first one leads again after it', async (t) => {
    const { reign, first, second } = await startTwo(t, url);
    first.child.kill('SIGSTOP');
    await second.leads();
    first.child.kill('SIGCONT');
    await second.stop();
    await first.leads(2);
    await first.stop();
    reign.assertApart(3);
  });

  test('is cut off, another process leads, and the first one leads again after it', async (t) => {
    await using proxy = await startProxy(Number(new URL(url).port));
    const through = `redis://127.0.0.1:${proxy.port}`;
    const { reign, first, second } = await startTwo(t, through, url);
    proxy.refuse();
    await second.leads();
    proxy.accept();
    await second.stop();
    await first.leads(2);
    await first.stop();
    reign.assertApart(3);
  });

  test('loses its store for longer than the ttl, it leads again after that', async (t) => {
    await using server = await startRedis();
    const reign = new Reign();
    const leader = startLeader(t, reign, server.url, 'lead', `${ttl}`);
    await leader.leads();
    await server.kill();
    const killed = performance.now();
    await leader.ends();
    await eventually('the ttl has passed', () => performance.now() - killed > ttl);
    await server.restart();
    await leader.leads(2);
    await leader.stop();
    reign.assertApart(2);
  });
});
