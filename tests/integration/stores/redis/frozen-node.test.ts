/** One master of a Redis Cluster hangs. That does not harm the locks on the other masters. */
import assert from 'node:assert/strict';
import { after, describe, test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { type LockStore, locked, tryAcquire } from 'dlock-js';
import { eventually } from '../../../../src/testing/fixture.js';
import { masterOf } from '../../../support/servers/cluster.js';
import { ask } from '../../../support/servers/ports.js';
import type { OwnServer } from '../../../support/servers.js';
import { clients } from '../../faults/application/clients.js';
import { topologies } from '../../faults/application/topologies.js';

const cluster = await topologies.cluster.start();
after(() => cluster[Symbol.asyncDispose]());
const { servers, url } = cluster;

/** The names that begin with these hash tags are on the three masters. */
const tags = await Promise.all(
  ['{a}', '{b}', '{c}'].map(async (tag) => ({ tag, master: await masterOf(servers, tag) })),
);

async function frozen(server: OwnServer): Promise<AsyncDisposable> {
  await server.freeze();
  return { [Symbol.asyncDispose]: () => server.thaw() };
}

async function nodeThatListensTo(channel: string): Promise<OwnServer> {
  const counts = servers.map(({ port }) => ask(port, `PUBSUB NUMSUB "${channel}"`, 30_000));
  const node = servers[(await Promise.all(counts)).findIndex((count) => /:1\s*$/.test(`${count}`))];
  assert.ok(node);
  return node;
}

for (const [client, { server, open }] of Object.entries(clients)) {
  if (server !== 'cluster') continue;

  describe(client, () => {
    async function connect() {
      const [store, end] = await open(url);
      for (const { tag } of tags) await store.extend(tag, 'nobody', 1);
      return { store, [Symbol.asyncDispose]: async () => void (await end()) };
    }

    test('a process that listens at the frozen node keeps getting turns', async () => {
      await using listening = await connect();
      await using rival = await connect();
      await using otherRival = await connect();
      // This keeps the connection for the wake-ups open.
      await using _watch = await listening.store.watch?.(client, () => {});
      const node = await nodeThatListensTo(`dlock:${client}`);
      const name = `${tags.find(({ master }) => master !== node)?.tag} turns of ${client}`;
      const stop = new AbortController();
      const turns = new Map<LockStore, number>();
      const loops = [listening, rival, otherRival].map(async ({ store }) => {
        const options = { wait: Infinity, signal: stop.signal };
        while (!stop.signal.aborted) {
          await locked(store, name, () => delay(50), options).catch((error) => {
            if (error !== stop.signal.reason) throw error;
          });
          turns.set(store, (turns.get(store) ?? 0) + 1);
        }
      });
      const untilTurns = (count: number) => {
        turns.clear();
        const hasEnough = () => Number(turns.get(listening.store)) >= count;
        return eventually(`it has had ${count} turns`, hasEnough, 60_000);
      };
      try {
        await untilTurns(3);
        await using _frozen = await frozen(node);
        await untilTurns(20);
        assert.ok(Number(turns.get(rival.store)) < 80, `a rival has had ${turns.get(rival.store)}`);
      } finally {
        stop.abort();
        await Promise.all(loops);
      }
    });

    test('an aborted try leaves no lock behind while the releases for the frozen node hang', async () => {
      const [sick, healthy] = tags;
      assert.ok(sick && healthy);
      await using connected = await connect();
      const { store } = connected;
      await using _frozen = await frozen(sick.master);
      // Twenty of their releases fail every two seconds, so the line would take longer than the test waits.
      const names = Array.from({ length: 600 }, (_, index) => `${sick.tag} ${client} ${index}`);
      await Promise.all(names.map((name) => assert.rejects(tryAcquire(store, name))));

      const name = `${healthy.tag} aborted by ${client}`;
      const abort = new AbortController();
      const acquire = store.acquire.bind(store);
      let isGranted = false;
      store.acquire = async (...request) => {
        const answer = await acquire(...request);
        abort.abort();
        isGranted = answer.granted;
        return answer;
      };
      await assert.rejects(tryAcquire(store, name, { signal: abort.signal }), {
        name: 'AbortError',
      });
      assert.ok(isGranted);
      const exists = () => ask(healthy.master.port, `EXISTS "dlock:${name}"`);
      await eventually('the lock is free', async () => (await exists()) === ':0\r\n', 10_000);
    });
  });
}
