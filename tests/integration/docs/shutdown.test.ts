/** How the manual's programs end in an outage. code-blocks.test.ts runs them with servers that work. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { createClient } from 'redis';
import { eventually } from '../../../src/testing/fixture.js';
import { relocated } from '../../support/documents.js';
import { passOn, startProxy } from '../../support/proxy/proxy.js';
import { startRedis } from '../../support/servers.js';
import { edited, Project, shown } from './reader.js';

const page = 'docs/shutdown.md';

/** Saves the program as `worker.mjs`. It waits for a real SIGTERM, and prints what happens. */
async function saveWorker(project: Project, port: number): Promise<void> {
  let code = relocated(shown(page, 'ts')[0] ?? '', { '127.0.0.1:6379': `127.0.0.1:${port}` });
  code = edited(code, "process.kill(process.pid, 'SIGTERM')", '{}');
  code = edited(code, 'await sleep(60_000', "console.log('working'); await sleep(600_000");
  const events = `import { subscribe } from 'dlock-js';
    subscribe('abandoned', ({ reason }) => console.log('abandoned:', reason));`;
  await project.save('worker.mjs', events + code);
}

/** Starts one worker that holds the lock, and another that waits for it. */
async function startTwo(project: Project, url: string) {
  const holder = project.start('worker.mjs');
  await holder.says('working');
  const standby = project.start('worker.mjs');
  const client = await createClient({ url }).connect();
  const isWaiting = async () => (await client.pubSubChannels()).length > 0;
  await eventually('the standby waits', isWaiting, 100_000).finally(() => client.destroy());
  return { holder, standby };
}

describe(page, { concurrency: true }, () => {
  for (const [state, fault] of [
    ['killed', 'kill'],
    ['frozen', 'freeze'],
  ] as const) {
    test(`with Redis ${state}, the holder and a standby exit on SIGTERM before Kubernetes would kill them`, async () => {
      await using redis = await startRedis();
      using project = new Project({});
      await saveWorker(project, redis.port);
      const { holder, standby } = await startTwo(project, redis.url);
      await redis[fault]();
      if (fault === 'kill') await holder.says('ECONNREFUSED');
      const exits = [holder, standby].map((worker) => {
        worker.kill('SIGTERM');
        return worker.exitCode(30_000);
      });
      assert.deepEqual(await Promise.all(exits), [0, 0]);
    });
  }

  test('a standby exits on SIGTERM while the handshake of its connection for wake-ups hangs', async () => {
    await using redis = await startRedis();
    let [connections, isHanging] = [0, false];
    await using proxy = await startProxy(redis.port, (link) => {
      if (++connections <= 2) passOn(link);
      else link.client.once('data', () => (isHanging = true));
    });
    using project = new Project({});
    await saveWorker(project, proxy.port);
    await project.start('worker.mjs').says('working');
    const standby = project.start('worker.mjs');
    await eventually('the handshake has begun', () => isHanging, 100_000);
    standby.kill('SIGTERM');
    assert.equal(await standby.exitCode(30_000), 0);
  });

  test('a standby outlasts an outage, and then takes over', async () => {
    await using redis = await startRedis();
    using project = new Project({});
    await saveWorker(project, redis.port);
    const { holder, standby } = await startTwo(project, redis.url);
    holder.kill('SIGKILL');
    await redis.kill();
    await standby.says('abandoned: store-error');
    await redis.restart();
    await standby.says('working');
    await standby.ends('SIGTERM');
  });
});

test('docs/stores/quorum.md: the program ends well although a member is down', async () => {
  await using first = await startRedis();
  await using second = await startRedis();
  await using third = await startRedis();
  await third.kill();
  using project = new Project({});
  const code = relocated(shown('docs/stores/quorum.md', 'ts')[0] ?? '', {
    '127.0.0.1:6379': `127.0.0.1:${first.port}`,
    '127.0.0.1:6380': `127.0.0.1:${second.port}`,
    '127.0.0.1:6381': `127.0.0.1:${third.port}`,
  });
  await project.save('import.mjs', code);
  const program = project.start('import.mjs');
  await program.ends();
  assert.equal(program.printed(), 'importing\n');
});
