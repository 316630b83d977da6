/** Connections to Redis that are accepted and then get no answer. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { openStore } from 'dlock-js/open';
import { eventually } from '../../../src/testing/fixture.js';
import { blockingScript, dlock, running } from '../../support/command.js';
import { passOn, startProxy } from '../../support/proxy/proxy.js';
import { ask } from '../../support/servers/ports.js';
import { startSilentServer } from '../../support/servers/silent.js';
import { startRedis } from '../../support/servers.js';

test('after an outage behind a load balancer that accepts connections, dlock gets the lock', async () => {
  await using server = await startRedis();
  let isAway = false;
  await using proxy = await startProxy(server.port, (link) => {
    if (isAway) link.client.resume();
    else passOn(link);
  });
  const holder = await running(['job'], 'exec sleep 600', { store: server.url });
  const waiting = dlock(['-v', '--wait', '1m', 'job', '--', 'echo', 'ran'], {
    store: `redis://127.0.0.1:${proxy.port}`,
  });
  let said = '';
  waiting.stderr?.on('data', (data) => {
    said += data;
  });
  await eventually('it waits', () => said.includes('another process holds it'), 60_000);
  isAway = true;
  proxy.cut();
  await eventually('it notices', () => said.includes('waiting for the store'), 60_000);
  isAway = false;
  holder.started.kill('SIGTERM');
  await holder.started;
  const outcome = await waiting;
  assert.deepEqual([outcome.exitCode, outcome.stdout], [0, 'ran\n'], said);
});

/** Starts a cluster of a single node. */
async function startNode() {
  const node = await startRedis(['--cluster-enabled', 'yes'], { onHost: true });
  await ask(node.port, 'CLUSTER ADDSLOTSRANGE 0 16383');
  const serves = async () => /cluster_state:ok/.test((await ask(node.port, 'CLUSTER INFO')) ?? '');
  await eventually('the cluster serves', serves, 60_000);
  return node;
}

test('--wait outlasts a cluster that does not answer for a while', async () => {
  await using node = await startNode();
  const store = `redis+cluster://127.0.0.1:${node.port}`;
  const { script, finish } = blockingScript();
  const holder = await running(['--ttl', '5m', 'job'], script, { store });
  const waiting = dlock(['-v', '--wait', '5m', 'job', '--', 'echo', 'ran'], { store });
  let said = '';
  waiting.stderr?.on('data', (data) => {
    said += data;
  });
  await eventually('it waits', () => said.includes('another process holds it'), 60_000);
  await node.freeze();
  await eventually('it notices', () => said.includes('waiting for the store'), 60_000);
  await node.thaw();
  await finish();
  await holder.started;
  const outcome = await waiting;
  assert.deepEqual([outcome.exitCode, outcome.stdout], [0, 'ran\n'], said);
});

describe('a failed attempt leaves no connections behind', { concurrency: 3 }, () => {
  const stores: Record<string, (ports: [number, number]) => string> = {
    'the only node of a cluster': ([port]) => `redis+cluster://127.0.0.1:${port}`,
    'the only sentinel': ([port]) => `redis+sentinel://127.0.0.1:${port}/main`,
    'two sentinels': (ports) => `redis+sentinel://${ports.map((port) => `127.0.0.1:${port}`)}/main`,
  };
  for (const [name, urlOf] of Object.entries(stores)) {
    test(name, async () => {
      await using one = await startSilentServer();
      await using two = await startSilentServer();
      await using store = await openStore(urlOf([one.port, two.port]));
      await assert.rejects(store.release('job', 'nobody'));
      await eventually('all connections are closed', () => one.clients + two.clients === 0);
    });
  }
});
