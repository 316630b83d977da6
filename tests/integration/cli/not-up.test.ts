/** With `--wait`, dlock waits for a store that is not up yet. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { createClient } from 'redis';
import { assertLine, dlock, fileStore, fresh, listenTo } from '../../support/command.js';
import { startProxy } from '../../support/proxy/proxy.js';
import { remove, temporaryDirectory } from '../../support/servers/directories.js';
import { ask } from '../../support/servers/ports.js';
import { sharedPostgres } from '../../support/servers/postgres.js';
import {
  type OwnServer,
  sharedMemcached,
  sharedMysql,
  sharedRedis,
  startMemcached,
  startRedis,
} from '../../support/servers.js';

const ran = ['job', '--', 'echo', 'ran'];
const notUp = /^dlock: lock "job": waiting for the store, which is not up \(.*\)\n$/;

/** Starts dlock with `--wait`, and resolves once it says that it waits for the store. */
async function waiting(store: string, wait = '5m') {
  const started = dlock(['--wait', wait, ...ran], { store });
  await listenTo(started)('waiting for the store');
  return { started };
}

/** Servers that the test stops and restarts, with the URL of a store on them. */
const stores: Record<string, () => Promise<{ server: OwnServer; store: string }>> = {
  redis: async () => {
    const server = await startRedis();
    return { server, store: server.url };
  },
  'redis by a name of several addresses': async () => {
    const server = await startRedis();
    return { server, store: server.url.replace('127.0.0.1', 'localhost') };
  },
  memcached: async () => {
    const server = await startMemcached();
    return { server, store: `memcache://${server.address}` };
  },
  'a majority of a quorum': async () => {
    const server = await startRedis();
    return { server, store: [server.url, 'redis://127.0.0.1:1', fileStore()].join() };
  },
};

describe('a store that is not up', { concurrency: 3 }, () => {
  for (const [kind, start] of Object.entries(stores)) {
    test(`${kind}: started later`, async () => {
      const { server, store } = await start();
      await using _server = server;
      await server.kill();
      const { started } = await waiting(store);
      await server.restart();
      const outcome = await started;
      assert.deepEqual([outcome.exitCode, outcome.stdout], [0, 'ran\n'], String(outcome.stderr));
      assert.match(String(outcome.stderr), notUp);
    });
  }

  test('a socket that does not exist, until a signal ends the wait', async () => {
    const { started } = await waiting(`redis+unix://${fresh('none')}`, 'forever');
    started.kill('SIGTERM');
    const { signal, stderr } = await started;
    assert.equal(signal, 'SIGTERM');
    assert.match(String(stderr), /not up \(connect ENOENT/);
  });

  test('a Redis that is loading its data', async () => {
    const directory = temporaryDirectory();
    const load = '--key-load-delay 2000 --loading-process-events-interval-bytes 1024';
    const keep = ['--dir', directory, '--enable-debug-command', 'yes'];
    await using server = await startRedis([...keep, ...load.split(' ')], { onHost: true });
    const client = await createClient({ url: server.url }).connect();
    await client.sendCommand(['DEBUG', 'POPULATE', '50000', 'key', '100']);
    await client.sendCommand(['SAVE']);
    client.destroy();
    await server.restart();
    const atOnce = await dlock(ran, { store: server.url });
    const { started } = await waiting(server.url);
    await ask(server.port, 'CONFIG SET key-load-delay 0', 60_000);
    const outcome = await started;
    assert.equal(atOnce.exitCode, 69, String(atOnce.stderr));
    assertLine(atOnce, /LOADING/);
    assert.deepEqual([outcome.exitCode, outcome.stdout], [0, 'ran\n'], String(outcome.stderr));
    assert.match(String(outcome.stderr), /not up \(LOADING /);
    remove(directory);
  });
});

describe('a proxy that is up before its server', { concurrency: 2 }, () => {
  const servers: Record<string, () => Promise<string>> = {
    redis: sharedRedis,
    memcached: async () => `memcache://${await sharedMemcached()}`,
    PostgreSQL: sharedPostgres,
    MySQL: async () => `${await sharedMysql()}/mysql`,
  };
  for (const [kind, start] of Object.entries(servers)) {
    test(kind, async () => {
      const url = new URL(await start());
      await using proxy = await startProxy(Number(url.port));
      proxy.refuse();
      const store = url.href.replace(`:${url.port}`, `:${proxy.port}`);
      const { started } = await waiting(store);
      proxy.accept();
      const outcome = await started;
      assert.deepEqual([outcome.exitCode, outcome.stdout], [0, 'ran\n'], String(outcome.stderr));
      assert.match(String(outcome.stderr), notUp);
    });
  }
});

describe('the wait ends', { concurrency: 3 }, () => {
  const nobody = 'redis://127.0.0.1:1';

  test('at once without --wait, and with no message about waiting', async () => {
    const outcome = await dlock(ran, { store: nobody });
    assert.equal(outcome.exitCode, 69);
    assertLine(outcome, /lock "job": the store cannot be used: connect ECONNREFUSED/);
  });

  test('when its time is over', async () => {
    const start = performance.now();
    const outcome = await dlock(['--wait', '2s', ...ran], { store: nobody });
    assert.ok(performance.now() - start >= 2_000);
    assert.equal(outcome.exitCode, 69);
    // On a busy machine, loading the client can use up the wait. dlock then does not say that it waits.
    assert.match(
      String(outcome.stderr),
      /^(dlock: .*waiting for the store.*\n)?dlock: lock "job": the store cannot be used: .*ECONNREFUSED.*\n$/,
    );
  });

  test('at once if the password is wrong', async () => {
    await using server = await startRedis(['--requirepass', 'right']);
    for (const store of [server.url, server.url.replace('//', '//:wrong-one@')]) {
      const outcome = await dlock(['--wait', 'forever', ...ran], { store });
      assert.equal(outcome.exitCode, 69);
      assertLine(outcome, /lock "job": the store cannot be used: (NOAUTH|WRONGPASS)/);
    }
  });
});
