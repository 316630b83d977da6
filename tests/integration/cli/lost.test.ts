/** What happens to the command if its lease is lost, and if the store is down when the command ends. */
import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { describe, test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { createClient, type RedisClientType } from 'redis';
import { eventually } from '../../../src/testing/fixture.js';
import {
  alive,
  assertLine,
  blockingScript,
  dlock,
  fileStore,
  fresh,
  lines,
  running,
} from '../../support/command.js';
import { type Link, passOn, startProxy } from '../../support/proxy/proxy.js';
import { sharedRedis, startRedis } from '../../support/servers.js';

/** A command that ignores SIGTERM, with a child, and a grandchild whose parent has ended. All log their heartbeats. */
function ignoringSigterm(beats: string): string {
  const beat = `trap "" TERM; while :; do date +%s%N >> ${beats}; sleep 0.02; done`;
  return `trap "" TERM; (${beat}) & (setsid sh -c '${beat}' & ) ; ${beat}`;
}

describe('a lease that is lost', { concurrency: 3 }, () => {
  test('76: the command and all processes that it started are stopped', async (t) => {
    const client = await createClient({ url: await sharedRedis() }).connect();
    t.after(() => client.destroy());
    const store = await sharedRedis();
    const job = fresh('job');
    const beats = fresh('beats');
    const options = ['--ttl', '3s', '--grace', '500ms', job];
    const { started } = await running(options, ignoringSigterm(beats), { store });
    await eventually('it beats', async () => (await lines(beats)).length > 10);
    await client.set(`dlock:${job}`, 'a thief', { PX: 60_000 });
    const outcome = await started;
    assert.equal(outcome.exitCode, 76);
    assertLine(outcome, /lock .* is lost: .*not ours.*; stopping the command/);
    const count = (await lines(beats)).length;
    await new Promise((resolve) => setTimeout(resolve, 300));
    assert.equal((await lines(beats)).length, count, 'all processes have ended');
    assert.equal(await client.get(`dlock:${job}`), 'a thief');
    await client.del(`dlock:${job}`);
  });

  test('a store that does not answer: all processes end before the lease does', async () => {
    await using server = await startRedis();
    const beats = fresh('beats');
    const options = ['--ttl', '6s', '--grace', '1h', 'job'];
    const { started } = await running(options, ignoringSigterm(beats), { store: server.url });
    await eventually('it beats', async () => (await lines(beats)).length > 10);
    await server.freeze();
    const frozen = Date.now();
    const outcome = await started;
    assert.equal(outcome.exitCode, 76);
    assertLine(
      outcome,
      /lock "job": the lease could not be renewed in time \(.*\); stopping the command/,
    );
    const last = Math.max(...(await lines(beats)).map((nanoseconds) => Number(nanoseconds) / 1e6));
    assert.ok(last > frozen, 'it ran on for a while');
    assert.ok(last < frozen + 6_000, `it ran ${last - frozen} ms after the last renewal`);
  });

  for (const [what, options] of Object.entries({
    'a lock': [],
    'several locks': ['--also', 'other'],
    'a period': ['--once', 'today'],
  })) {
    test(`124: --max-hold of ${what} stops the command before another process gets the lock`, async () => {
      const store = fileStore();
      const beats = fresh('beats');
      const limits = ['--max-hold', '4s', '--grace', '500ms', ...options];
      const start = Date.now();
      const { started } = await running([...limits, 'job'], ignoringSigterm(beats), { store });
      const next = dlock([...options, '--wait', '20s', 'job', '--', 'date', '+%s%N'], { store });
      const outcome = await started;
      assert.equal(outcome.exitCode, 124);
      assertLine(outcome, /lock "job": the --max-hold of 4 s is nearly over; stopping the command/);
      const { exitCode, stdout } = await next;
      assert.equal(exitCode, 0);
      const last = Math.max(...(await lines(beats)).map(Number));
      const after = (last - Number(stdout)) / 1e6;
      assert.ok(after < 0, `a heartbeat ${after} ms after another process got the lock`);
      assert.ok(Number(stdout) / 1e6 - start < 4_000 + 2_500, 'soon');
    });
  }

  test('a command that handles SIGTERM has time to clean up', async () => {
    const store = fileStore();
    const cleaned = fresh('cleaned');
    const script = `trap "sleep 0.2; echo > ${cleaned}; exit 0" TERM; while :; do sleep 0.05; done`;
    const options = ['--ttl', '3s', '--grace', '1s', 'job'];
    const { started } = await running(options, script, { store });
    await rm(fileURLToPath(store), { recursive: true });
    assert.equal((await started).exitCode, 76);
    assert.ok(existsSync(cleaned));
  });

  test('76 if dlock was suspended for longer than its ttl', async () => {
    const store = fileStore();
    const { started, command } = await running(['--ttl', '2s', 'job'], 'exec sleep 60', { store });
    started.kill('SIGSTOP');
    const thief = await dlock(['--wait', '30s', 'job', '--', 'true'], { store });
    assert.equal(thief.exitCode, 0, 'another process gets the lock');
    assert.ok(alive(command), 'the command is still running');
    started.kill('SIGCONT');
    const outcome = await started;
    assert.equal(outcome.exitCode, 76);
    // dlock learns this from its clock or from the store, whichever comes first.
    assertLine(
      outcome,
      /lock "job"( is lost|: the lease could not be renewed in time).*; stopping the command/,
    );
    assert.ok(!alive(command));
  });

  test('the command survives a short freeze of the store', async () => {
    await using server = await startRedis();
    const { script, finish } = blockingScript();
    const { started } = await running(['--ttl', '6s', 'job'], `${script}; exit 6`, {
      store: server.url,
    });
    await server.freeze();
    await new Promise((resolve) => setTimeout(resolve, 2_200));
    await server.thaw();
    await finish();
    const { exitCode, stderr } = await started;
    assert.deepEqual([exitCode, stderr], [6, '']);
    const again = await dlock(['job', '--', 'true'], { store: server.url });
    assert.equal(again.exitCode, 0, 'and the lock is free');
  });

  const faults: Record<string, (links: Link[], client: RedisClientType) => Promise<unknown>> = {
    'that went silent': async (links) => {
      for (const socket of links.flatMap(({ client, server }) => [client, server])) {
        socket.unpipe().pause();
      }
    },
    'to a server that became a replica': (_, client) =>
      client.sendCommand(['REPLICAOF', '127.0.0.1', '1']),
  };
  for (const [fault, strike] of Object.entries(faults)) {
    test(`a connection ${fault} is replaced, and the lock is kept`, async (t) => {
      await using server = await startRedis();
      const links: Link[] = [];
      await using proxy = await startProxy(server.port, (link) => {
        links.push(link);
        passOn(link);
      });
      const client = createClient({ url: server.url });
      // Without a listener, the end of the server would hide why a test has failed.
      client.on('error', () => {});
      t.after(() => client.destroy());
      await client.connect();
      const expiry = async () => Date.now() + (await client.pTTL('dlock:job'));
      const { script, finish } = blockingScript();
      const options = ['--ttl', '24s', '--grace', '1s', 'job'];
      const store = `redis://127.0.0.1:${proxy.port}`;
      const { started } = await running(options, `${script}; exit 6`, { store });
      const unrenewed = await expiry();
      await strike(links, client as RedisClientType);
      await eventually('there is another connection', () => links.length > 1, 30_000);
      await client.sendCommand(['REPLICAOF', 'NO', 'ONE']);
      await eventually('it is renewed', async () => (await expiry()) > unrenewed + 1_000, 30_000);
      await finish();
      assert.equal((await started).exitCode, 6);
    });
  }

  for (const code of [0, 6]) {
    for (const how of ['kill', 'freeze'] as const) {
      test(`exit code ${code} of the command, with a message, if the store is down by then (${how})`, async () => {
        await using server = await startRedis();
        const { script, finish } = blockingScript();
        const { started } = await running(['--once', 'today', 'job'], `${script}; exit ${code}`, {
          store: server.url,
        });
        await server[how]();
        const start = performance.now();
        await finish();
        const outcome = await started;
        assert.equal(outcome.exitCode, code);
        assertLine(outcome, /lock "job": could not be released after the command has ended/);
        assert.ok(performance.now() - start < 10_000, 'soon');
      });
    }
  }
});
