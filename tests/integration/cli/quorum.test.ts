/** The command on a quorum: a list of stores, of which the majority decides. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { createClient } from 'redis';
import { eventually } from '../../../src/testing/fixture.js';
import { assertLine, dlock, fileStore, running } from '../../support/command.js';
import { sharedPostgres } from '../../support/servers/postgres.js';
import { sharedMemcached, startRedis } from '../../support/servers.js';

const nobody = 'redis://127.0.0.1:1';

describe('a list of stores', () => {
  test('the lock is held in all stores, and then released in all', async () => {
    await using one = await startRedis();
    await using two = await startRedis();
    const store = [one.url, two.url, `memcache://${await sharedMemcached()}`].join(', ');
    const { started } = await running(['job'], 'exec sleep 60', { store });
    const held = await dlock(['job', '--', 'true'], { store });
    assert.equal(held.exitCode, 75);
    assertLine(held, /lock "job": another process holds it/);
    for (const { url } of [one, two]) {
      const client = await createClient({ url }).connect();
      // The command starts as soon as a majority has granted the lock.
      await eventually('it has the key', async () => (await client.exists('dlock:job')) === 1);
      client.destroy();
    }
    started.kill('SIGTERM');
    assert.equal((await started).signal, 'SIGTERM');
    assert.equal((await dlock(['job', '--', 'true'], { store })).exitCode, 0);
  });

  test('--shared excludes runs without it, also while a minority is down', async () => {
    await using one = await startRedis();
    const store = [one.url, await sharedPostgres(), nobody].join();
    const { started } = await running(['--shared', 'job'], 'exec sleep 60', { store });
    const beside = await dlock(['--shared', 'job', '--', 'echo', 'beside'], { store });
    assert.deepEqual([beside.exitCode, beside.stdout], [0, 'beside\n'], String(beside.stderr));
    assert.equal((await dlock(['job', '--', 'true'], { store })).exitCode, 75);
    started.kill('SIGTERM');
    assert.equal((await started).signal, 'SIGTERM');
    assert.equal((await dlock(['job', '--', 'true'], { store })).exitCode, 0);

    const unable = [one.url, fileStore(), `memcache://${await sharedMemcached()}`].join();
    const refused = await dlock(['--shared', 'job', '--', 'true'], { store: unable });
    assert.equal(refused.exitCode, 64);
  });

  test('works while a minority is down, and exits with 69 if a majority is down', async () => {
    await using server = await startRedis();
    const minority = [server.url, fileStore(), nobody].join();
    const run = await dlock(['job', '--', 'echo', 'ran'], { store: minority });
    assert.deepEqual([run.exitCode, run.stdout, run.stderr], [0, 'ran\n', '']);

    const majority = [server.url, nobody, 'redis://127.0.0.1:2'].join();
    for (const wait of ['0', '300ms']) {
      const outcome = await dlock(['-q', '--wait', wait, 'job', '--', 'echo'], { store: majority });
      assert.deepEqual([outcome.exitCode, outcome.stdout], [69, '']);
      // On a busy machine, a wait can end before the members have failed.
      const reason = `there is no majority .*ECONNREFUSED${wait === '0' ? '' : '|no answer within'}`;
      assertLine(outcome, new RegExp(`lock "job": .*(${reason})`));
    }
  });

  test('one server comes back while the command runs, and another dies afterwards', async () => {
    await using one = await startRedis();
    await using two = await startRedis();
    const store = [one.url, two.url, fileStore()].join();
    await one.kill();
    const { started } = await running(['job'], 'exec sleep 60', { store });
    await one.restart();
    // The restarted server grants the lock. The majority does not, so dlock releases it there.
    assert.equal((await dlock(['job', '--', 'true'], { store })).exitCode, 75);
    started.kill('SIGTERM');
    assert.equal((await started).signal, 'SIGTERM');
    await two.kill();
    assert.equal((await dlock(['job', '--', 'true'], { store })).exitCode, 0);
  });

  test('passwords can contain commas, and messages show no password of a list', async () => {
    const password = 'one,redis:two,three';
    await using server = await startRedis(['--requirepass', password]);
    const written = server.url.replace('//', '//:one,redis%3Atwo,three@');
    const store = [written, fileStore(), nobody.replace('//', '//user:first,second@')].join();
    const good = await dlock(['-v', 'job', '--', 'true'], { store });
    assert.equal(good.exitCode, 0, String(good.stderr));

    const bad = [
      [
        server.url.replace('//', '//:first,second@'),
        nobody.replace('//', '//:third,fourth@'),
      ].join(),
      'redis://:first,second@a,redis://user:12#third,fourth@b',
      'nonsense://:first,second@a,redis://:third,fourth@b',
    ];
    for (const store of bad) {
      const { exitCode, stderr } = await dlock(['-v', 'job', '--', 'true'], { store });
      assert.ok(exitCode === 64 || exitCode === 69, String(stderr));
      for (const secret of ['first', 'second', 'third', 'fourth']) {
        assert.ok(!String(stderr).includes(secret), String(stderr));
      }
    }
  });

  test('64 for an invalid list, and for a store in memory', async () => {
    for (const [store, message] of [
      [`${nobody},${nobody}`, /names one of them twice/],
      [`${nobody},memory:`, /would not exclude other runs/],
    ] as const) {
      const outcome = await dlock(['job', '--', 'true'], { store });
      assert.equal(outcome.exitCode, 64, store);
      assertLine(outcome, message);
    }
  });
});
