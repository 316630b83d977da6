/** The command behind proxies that speak the protocol of their server. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { acquire } from 'dlock-js';
import { openStore } from 'dlock-js/open';
import { dlock, listenTo } from '../../support/command.js';
import { startTwemproxy } from '../../support/servers/twemproxy.js';
import { startMemcached, startRedis } from '../../support/servers.js';

const servers = { redis: startRedis, memcached: startMemcached };
const urls = {
  redis: (port: number) => `redis://127.0.0.1:${port}?protocol=2`,
  memcached: (port: number) => `memcache://127.0.0.1:${port}`,
};

describe('behind twemproxy', { concurrency: true }, () => {
  for (const kind of ['redis', 'memcached'] as const) {
    test(`${kind}: --wait outlasts a server that is down`, async (t) => {
      await using server = await servers[kind]();
      const proxy = await startTwemproxy(kind, server.port);
      t.after(() => proxy.stop());
      await server.kill();
      const store = urls[kind](proxy.port);
      const started = dlock(['--wait', '5m', 'job', '--', 'echo', 'ran'], { store });
      await listenTo(started)('waiting for the store');
      await server.restart();
      const { exitCode, stdout, stderr } = await started;
      assert.deepEqual([exitCode, stdout], [0, 'ran\n'], `${stderr}`);
    });
  }

  test('redis: --status and --break name the proxy as the likely cause', async (t) => {
    await using server = await startRedis();
    const proxy = await startTwemproxy('redis', server.port);
    t.after(() => proxy.stop());
    const store = urls.redis(proxy.port);
    await using opened = await openStore(store);
    await using _lease = await acquire(opened, 'job');
    for (const args of [['--status'], ['--status', 'job'], ['--break', '--force', 'job']]) {
      const { stderr } = await dlock(args, { store });
      assert.match(`${stderr}`, /if the URL names a proxy/, args.join(' '));
    }
  });
});
