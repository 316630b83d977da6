/** A client or a proxy makes Redis run a request twice, since the first reply was lost. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { acquire, type LockStore, locked } from 'dlock-js';
import { openStore } from 'dlock-js/open';
import { assertFree, eventually, isFree } from '../../../src/testing/fixture.js';
import { clients, connected } from '../../support/clients.js';
import { dlock } from '../../support/command.js';
import { startFaultyProxy } from '../../support/proxy/faulty.js';
import type { Matcher } from '../../support/proxy/protocol.js';
import { resp } from '../../support/proxy/resp.js';
import { startSentinel } from '../../support/servers/sentinel.js';
import { startTwemproxy } from '../../support/servers/twemproxy.js';
import { startRedis } from '../../support/servers.js';
import { rememberWarnings } from '../../support/warnings.js';

rememberWarnings();
const timeout = 30_000;

/** Redis, a proxy in front of it, and a store that bypasses the proxy. */
async function startScene() {
  const server = await startRedis();
  const proxy = await startFaultyProxy(server.port, resp);
  const direct = await openStore(server.url, { timeout });
  const stop = async () => {
    await direct.close();
    await proxy[Symbol.asyncDispose]();
    await server.stop();
  };
  return { proxy, port: proxy.ports[0], direct, [Symbol.asyncDispose]: stop };
}

/** A sentinel that names `port` as the master. */
async function sentinelFor(port: number) {
  const sentinel = await startSentinel(`sentinel monitor main 127.0.0.1 ${port} 1\n`);
  const url = `redis+sentinel://127.0.0.1:${sentinel.port}/main`;
  return { url, [Symbol.asyncDispose]: () => sentinel.stop() };
}

/** Lets the server learn the scripts, so that the lost reply is not just NOSCRIPT. */
const warmUp = (store: LockStore) => locked(store, 'warm-up', (lease) => lease.extend());

describe('a request that runs twice reports no loss', () => {
  test('Sentinel repeats a release', async () => {
    await using scene = await startScene();
    await using sentinel = await sentinelFor(scene.port);
    await using store = await openStore(sentinel.url, { timeout });
    await warmUp(store);
    const lost = scene.proxy.dropReply(resp.release);
    assert.deepEqual(await locked(store, 'import', () => 1), { ran: true, value: 1 });
    await lost;
    await assertFree(scene.direct, 'import');
  });

  test('but behind Sentinel, a release that runs once reports a real loss', async () => {
    await using scene = await startScene();
    await using sentinel = await sentinelFor(scene.port);
    await using store = await openStore(sentinel.url, { timeout });
    const lease = await acquire(store, 'import');
    await scene.direct.release('import', lease.token);
    assert.equal(await lease.release(), false);
  });

  test('ioredis repeats the extension for minHold when that time is over', async () => {
    await using scene = await startScene();
    const { proxy, direct } = scene;
    await using client = await connected(clients['ioredis 6'](`redis://127.0.0.1:${scene.port}`));
    const store = client.createStore({ timeout });
    await warmUp(store);
    const held = proxy.holdReply(resp.extend);
    const outcome = locked(store, 'import', () => 1, { minHold: 2_000 });
    await held;
    proxy.refuse();
    await eventually('minHold is over', () => isFree(direct, 'import'));
    proxy.accept();
    assert.deepEqual(await outcome, { ran: true, value: 1 });
  });

  test('twemproxy loses its connection during a batch of releases', async (t) => {
    await using scene = await startScene();
    const twemproxy = await startTwemproxy('redis', scene.port);
    t.after(() => twemproxy.stop());
    await using store = await openStore(`redis://127.0.0.1:${twemproxy.port}?protocol=2`, {
      timeout,
    });
    const leases = [await acquire(store, 'import'), await acquire(store, 'export')];
    const isBatch: Matcher = (words) => leases.every(({ token }) => words.includes(token));
    const lost = scene.proxy.dropReply(isBatch);
    const outcomes = await Promise.allSettled(leases.map((lease) => lease.release()));
    await lost;
    const codes = outcomes.map((each) =>
      each.status === 'rejected' ? each.reason.code : each.value,
    );
    assert.deepEqual(codes, ['ERR_DLOCK_STORE', 'ERR_DLOCK_STORE']);
    for (const { name } of leases) await assertFree(scene.direct, name);
  });
});

test('--break --force frees the lock although Sentinel repeats its request', async () => {
  await using scene = await startScene();
  await using sentinel = await sentinelFor(scene.port);
  await acquire(scene.direct, 'import', { ttl: '1h', renew: false });
  const lost = scene.proxy.dropReply((words) => words.some((word) => word.startsWith('broken')));
  const { exitCode, stderr } = await dlock(['--break', '--force', 'import'], {
    store: sentinel.url,
  });
  await lost;
  assert.equal(exitCode, 0, `${stderr}`);
  await assertFree(scene.direct, 'import');
});
