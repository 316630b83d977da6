/** A connection goes silent, or a request is delayed, while dlock records a run or breaks a lock. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { acquire, once, tryAcquire } from 'dlock-js';
import { openStore } from 'dlock-js/open';
import { eventually } from '../../../src/testing/fixture.js';
import {
  assertLine,
  blockingScript,
  dlock,
  listenTo,
  running,
  statusOf,
} from '../../support/command.js';
import { startFaultyProxy } from '../../support/proxy/faulty.js';
import type { Matcher } from '../../support/proxy/protocol.js';
import { resp } from '../../support/proxy/resp.js';
import { ask } from '../../support/servers/ports.js';
import { startRedis } from '../../support/servers.js';

async function startScene(stack: AsyncDisposableStack) {
  const server = stack.use(await startRedis());
  const proxy = stack.use(await startFaultyProxy(server.port, resp));
  return {
    server,
    proxy,
    store: stack.use(await openStore(server.url, { ttl: '5m', timeout: '1m' })),
    direct: { store: server.url },
    proxied: { store: `redis://127.0.0.1:${proxy.ports[0]}` },
  };
}

const naming =
  (text: string): Matcher =>
  (words) =>
    words.some((word) => word.includes(text));
const period = ['--once', '2026-12-24', 'import'];

describe('--once', { concurrency: 3 }, () => {
  for (const [what, exitCode, isLost] of [
    ['the release after a success', 0, resp.release],
    ['the release after a failure', 3, resp.release],
    ['the last success', 0, naming('last success')],
    ['the last failure', 3, naming('last failure')],
  ] as const) {
    test(`records the run although the connection goes silent at ${what}`, async () => {
      await using stack = new AsyncDisposableStack();
      const { proxy, direct, proxied } = await startScene(stack);
      const held = proxy.hold(isLost);
      const run = await dlock([...period, '--', 'sh', '-c', `exit ${exitCode}`], proxied);
      await held;
      assert.equal(run.exitCode, exitCode);
      const { periods, job } = await statusOf(period, direct);
      assert.equal(periods[0].state, exitCode ? 'not done' : 'done', `${run.stderr}`);
      assert.equal(typeof job?.[exitCode ? 'lastFailureAgo' : 'lastSuccessAgo'], 'number');
    });
  }

  test('exits with 0 and says so if the store stays silent until the lease ends', async () => {
    await using stack = new AsyncDisposableStack();
    const { server, direct } = await startScene(stack);
    const { script, finish } = blockingScript();
    const { started } = await running(['-q', '--ttl', '15s', ...period], script, direct);
    await server.freeze();
    await finish();
    const run = await started;
    assert.equal(run.exitCode, 0);
    assertLine(run, /another run may repeat the period/);
  });

  test('exits with 0 and says so if the store renews the lease, but keeps refusing the record', async () => {
    await using stack = new AsyncDisposableStack();
    const { server, direct } = await startScene(stack);
    const { script, finish } = blockingScript();
    const { started } = await running(['-q', ...period], script, direct);
    await ask(server.port, 'CONFIG SET maxmemory 1', 60_000);
    await finish();
    const run = await started;
    assert.equal(run.exitCode, 0);
    assertLine(run, /could not be recorded, so it may run again.*OOM/);
  });

  test('exits with 0 and says so if the store is down when the command ends, and comes back empty', async () => {
    await using stack = new AsyncDisposableStack();
    const { server, direct } = await startScene(stack);
    const { script, finish } = blockingScript();
    const { started } = await running(['-v', '--ttl', '5m', ...period], script, direct);
    const said = listenTo(started);
    await server.kill();
    await finish();
    await said('failed to release');
    await server.restart();
    const run = await started;
    assert.equal(run.exitCode, 0);
    assert.match(`${run.stderr}`, /could not be recorded, so it may run again/);
  });

  test('stops waiting for the record when it is told to end', async () => {
    await using stack = new AsyncDisposableStack();
    const { proxy, proxied } = await startScene(stack);
    const held = proxy.hold(resp.release);
    const started = dlock(['--ttl', '1h', ...period, '--', 'true'], proxied);
    await held;
    proxy.refuse();
    // Unlike `started.kill`, this sends no SIGKILL after five seconds.
    process.kill(Number(started.pid), 'SIGTERM');
    const run = await started;
    assert.match(`${run.stderr}`, /another run may repeat the period/);
  });
});

describe('--break', { concurrency: 2 }, () => {
  test('with --once spares the next run, which has begun while the lock was being read', async () => {
    await using stack = new AsyncDisposableStack();
    const { proxy, store, proxied } = await startScene(stack);
    const reading = proxy.hold(([name, key]) => name === 'GET' && key === 'dlock:import');
    // The period is read just after its run has begun, so that both runs seem to be equally old.
    const readingPeriod = proxy.hold(naming('2026-12-24'));
    const breaking = dlock(['--break', ...period], proxied);
    const first = await readingPeriod;
    await once(store, 'import', '2026-12-24', async () => {
      first.letGo();
      await reading;
    });
    await once(store, 'import', '2026-12-25', async (lease) => {
      (await reading).letGo();
      assert.equal((await breaking).exitCode, 75);
      await lease.extend();
    });
  });

  for (const before of [[], ['--break', 'import']]) {
    test(`the late release of --force${before.length ? ' after a plain break' : ''} does not free a later break`, async () => {
      await using stack = new AsyncDisposableStack();
      const { proxy, store, direct, proxied } = await startScene(stack);
      const take = () => acquire(store, 'import', { renew: false });
      await take();
      if (before.length) await dlock(before, direct);
      const releasing = proxy.hold(resp.release);
      const forcing = dlock(['--break', '--force', 'import'], proxied);
      const late = await releasing;
      forcing.kill('SIGKILL');
      assert.equal((await statusOf(['import'], direct)).locks[0].holders[0].broken, true);
      assert.equal((await dlock(['--break', '--force', 'import'], direct)).exitCode, 0);
      await using other = await openStore(direct.store, { ttl: '5m', timeout: '1m' });
      assert.ok(await tryAcquire(other, 'import', { renew: false }));
      await dlock(['--break', 'import'], direct);
      const { replies } = proxy;
      late.letGo();
      await eventually('the release has arrived', () => proxy.replies > replies, 60_000);
      assert.equal(await tryAcquire(store, 'import'), null);
    });
  }
});
