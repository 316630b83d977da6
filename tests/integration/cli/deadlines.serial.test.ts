/** Cases in which dlock has a second or less to act, so they need a machine that does not stall. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { setTimeout as pause } from 'node:timers/promises';
import { eventually } from '../../../src/testing/fixture.js';
import {
  assertLine,
  blockingScript,
  dlock,
  fileStore,
  fresh,
  listenTo,
  needsLinux,
  running,
  statusOf,
  stubbornScript,
} from '../../support/command.js';
import { startFaultyProxy } from '../../support/proxy/faulty.js';
import { type Link, passOn, startProxy } from '../../support/proxy/proxy.js';
import { resp } from '../../support/proxy/resp.js';
import { sharedRedis } from '../../support/servers.js';

const redis = await sharedRedis();
const port = Number(new URL(redis).port);

describe('all processes end before the next run starts', {
  concurrency: true,
  skip: needsLinux,
}, () => {
  for (const options of [[], ['--also', 'other'], ['--once', '2026-11-24']]) {
    test(['124 after --max-hold', ...options].join(' '), async () => {
      const store = fileStore();
      const { script, survivors } = stubbornScript();
      const { started } = await running(['--max-hold', '5s', ...options, 'job'], script, { store });
      const next = await dlock([...options, '--wait', '20s', 'job', '--', ...survivors], { store });
      assert.deepEqual([next.exitCode, next.stdout, next.stderr], [0, '', '']);
      assert.equal((await started).exitCode, 124);
      assertLine(await started, /the --max-hold of 5 s is nearly over; stopping the command/);
    });
  }

  for (const isKilled of [false, true]) {
    test(`a silent store${isKilled ? ', and dlock is killed during the grace' : ': 76'}`, async () => {
      const links: Link[] = [];
      await using proxy = await startProxy(port, (link) => {
        if (links.push(link) === 1) passOn(link);
      });
      const [job, store] = [fresh('job'), `redis://127.0.0.1:${proxy.port}`];
      const { script, survivors } = stubbornScript();
      const { started } = await running(['--ttl', '8s', '--grace', '1h', job], script, { store });
      links[0]?.client.unpipe().pause();
      const next = dlock(['--wait', '20s', job, '--', ...survivors], { store: redis });
      await listenTo(started)('the lease could not be renewed in time');
      // A whole new grace from this moment on would end after the lease.
      if (isKilled) await pause(1_000).then(() => started.kill('SIGKILL'));
      const { exitCode, stdout } = await next;
      assert.deepEqual([exitCode, stdout], [0, '']);
      assert.equal((await started).exitCode, isKilled ? undefined : 76);
    });
  }
});

test('a lock that is granted after a signal is released before dlock ends', async () => {
  await using proxy = await startFaultyProxy(port, resp);
  const args = [fresh('job'), '--', 'true'];
  const holding = proxy.holdReply(resp.acquire);
  const waiter = dlock(['-v', '--wait', 'forever', ...args], {
    store: `redis://127.0.0.1:${proxy.ports[0]}`,
  });
  const says = listenTo(waiter);
  const reply = await holding;
  assert.equal((await dlock(args, { store: redis })).exitCode, 75, 'the store has granted it');
  waiter.kill('SIGTERM');
  await says('interrupted by SIGTERM');
  reply.letGo();
  assert.equal((await waiter).signal, 'SIGTERM');
  assert.equal((await dlock(args, { store: redis })).exitCode, 0);
});

test('a run that is refused names the holder', async () => {
  const store = fileStore();
  const { script, finish } = blockingScript();
  const env = { DLOCK_OWNER: 'pod-7' };
  const { started } = await running(['--ttl', '9s', 'job'], script, { store, env });
  const hasOwner = async () => (await statusOf(['job'], { store })).locks[0].holders[0].owner;
  await eventually('the owner shows', hasOwner);
  const refused = await dlock(['job', '--', 'true'], { store });
  assertLine(refused, /another process holds it \(pod-7\), so the command was not run/);
  await finish();
  await started;
});
