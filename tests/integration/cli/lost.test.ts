/** What happens to the command if its lease is lost, and if the store is down when the command ends. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { execa } from 'execa';
import { createClient, type RedisClientType } from 'redis';
import { eventually } from '../../../src/testing/fixture.js';
import {
  alive,
  assertLine,
  blockingScript,
  dlock,
  fileStore,
  fresh,
  needsLinux,
  running,
  stubbornScript,
} from '../../support/command.js';
import { type Link, passOn, startProxy } from '../../support/proxy/proxy.js';
import { sharedRedis, startRedis } from '../../support/servers.js';

describe('a lease that is lost', { concurrency: 5 }, () => {
  test('76: the command and all processes that it started are stopped', {
    skip: needsLinux,
  }, async (t) => {
    const client = await createClient({ url: await sharedRedis() }).connect();
    t.after(() => client.destroy());
    const store = await sharedRedis();
    const job = fresh('job');
    const { script, ready, survivors } = stubbornScript();
    const { started } = await running(['--ttl', '12s', '--grace', '500ms', job], script, { store });
    await ready();
    await client.set(`dlock:${job}`, 'a thief', { PX: 60_000 });
    const outcome = await started;
    assert.equal(outcome.exitCode, 76);
    assertLine(outcome, /lock .* is lost: .*not ours.*; stopping the command/);
    assert.equal((await execa('env', survivors)).stdout, '');
    assert.equal(await client.get(`dlock:${job}`), 'a thief');
    await client.del(`dlock:${job}`);
  });

  test('76 if dlock was suspended for longer than its ttl', async () => {
    const store = fileStore();
    const { started, command } = await running(['--ttl', '8s', 'job'], 'exec sleep 60', { store });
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
    const { started } = await running(
      ['--ttl', '12s', '--grace', '0', 'job'],
      `${script}; exit 6`,
      {
        store: server.url,
      },
    );
    await server.freeze();
    // The first renewal is due after four seconds.
    await new Promise((resolve) => setTimeout(resolve, 4_200));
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
        const { started } = await running(
          ['--once', '2026-11-24', 'job'],
          `${script}; exit ${code}`,
          {
            store: server.url,
          },
        );
        await server[how]();
        await finish();
        const outcome = await started;
        assert.equal(outcome.exitCode, code);
        assertLine(outcome, /lock "job": could not be released after the command has ended/);
      });
    }
  }
});
