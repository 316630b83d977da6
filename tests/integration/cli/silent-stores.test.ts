/** 69 within a time limit if a server accepts the connection and never answers. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import {
  assertLine,
  blockingScript,
  dlock,
  fileStore,
  fresh,
  running,
} from '../../support/command.js';
import { startSilentServer } from '../../support/servers/silent.js';

const noAnswer =
  /lock "job".*( within \d+ ms|timeout|closed|unexpected answer|Unknown RESP type|no majority)/;

async function assertUnusable(store: string, wait = '1s'): Promise<void> {
  const outcome = await dlock(['-q', '--wait', wait, 'job', '--', 'echo', 'ran'], { store });
  assert.deepEqual([outcome.exitCode, outcome.stdout], [69, ''], store);
  assertLine(outcome, noAnswer);
}

describe('a silent server', { concurrency: 6 }, () => {
  const greetings = {
    'nothing at all': '',
    'half a greeting': '%7\r\n$6\r\nserv',
    'another protocol': 'HTTP/1.1 400 Bad Request\r\n',
  };
  for (const [what, greeting] of Object.entries(greetings)) {
    for (const scheme of ['redis', 'memcache']) {
      test(`${scheme}: ${what}`, async () => {
        await using server = await startSilentServer(greeting);
        await assertUnusable(`${scheme}://127.0.0.1:${server.port}`, greeting ? '1s' : '0');
      });
    }
  }

  test('redis over TLS', async () => {
    await using server = await startSilentServer();
    await assertUnusable(`rediss://127.0.0.1:${server.port}`);
  });

  test('redis at a socket', async () => {
    const path = fresh('socket');
    await using _server = await startSilentServer('', path);
    await assertUnusable(`redis+unix://${path}`);
  });

  test('all nodes of a cluster', async () => {
    await using one = await startSilentServer();
    await using two = await startSilentServer();
    await assertUnusable(`redis+cluster://127.0.0.1:${one.port},127.0.0.1:${two.port}`);
  });

  test('the only sentinel', async () => {
    await using server = await startSilentServer();
    await assertUnusable(`redis+sentinel://127.0.0.1:${server.port}/main`);
  });

  test('a majority of a quorum', async () => {
    await using one = await startSilentServer();
    await using two = await startSilentServer();
    const silent = `redis://127.0.0.1:${one.port},memcache://127.0.0.1:${two.port}`;
    await assertUnusable(`${silent},${fileStore()}`);
  });
});

describe('a silent member of a quorum does not delay the command', { concurrency: 3 }, () => {
  const members = {
    redis: (port: number) => `redis://127.0.0.1:${port}`,
    rediss: (port: number) => `rediss://127.0.0.1:${port}`,
    memcache: (port: number) => `memcache://127.0.0.1:${port}`,
    'redis+cluster': (port: number) => `redis+cluster://127.0.0.1:${port}`,
    'redis+sentinel': (port: number) => `redis+sentinel://127.0.0.1:${port}/main`,
  };
  for (const [scheme, url] of Object.entries(members)) {
    test(scheme, async () => {
      await using server = await startSilentServer();
      const store = [url(server.port), fileStore(), fileStore()].join();
      const { script, finish } = blockingScript();
      const { started } = await running(['job'], `${script}; exit 3`, { store });
      assert.ok(server.clients > 0, 'the command runs while the member has not answered yet');
      const held = await dlock(['job', '--', 'true'], { store });
      assert.equal(held.exitCode, 75, String(held.stderr));
      await finish();
      const outcome = await started;
      assert.deepEqual([outcome.exitCode, outcome.stderr], [3, '']);
    });
  }
});
