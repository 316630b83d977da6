/** The prefix in the URL of a store, and the note that names it when `--status` or `--break` finds nothing. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { tryAcquire } from 'dlock-js';
import { openStore } from 'dlock-js/open';
import { dlock, fileStore, statusOf } from '../../support/command.js';
import { stores } from '../../support/every-store.js';
import { startRedis } from '../../support/servers.js';

const patient = { ttl: '5m', timeout: '1m' } as const;

describe('?prefix= names the same place as the option', { concurrency: 2 }, () => {
  const { redis, postgres, etcd, memcache, quorum } = stores;
  for (const { kind, start } of [redis, postgres, etcd, memcache, quorum]) {
    test(kind, async () => {
      await using server = await start();
      // In a quorum, only the last URL gets the parameter.
      const how = { store: `${server.url}?prefix=shop:` };
      await using byOption = await openStore(server.url, { prefix: 'shop:', ...patient });
      await using byUrl = await openStore(how.store, patient);
      await using without = await openStore(server.url, patient);
      await using lease = await tryAcquire(byOption, 'import');
      assert.ok(lease);
      assert.equal(await tryAcquire(byUrl, 'import'), null);
      assert.equal(await (await tryAcquire(without, 'import'))?.release(), true);

      assert.equal((await dlock(['import', '--', 'true'], how)).exitCode, 75);
      assert.equal((await statusOf(['import'], how)).locks[0].holders.length, 1);
      assert.equal((await dlock(['--break', 'import'], how)).exitCode, 0);
      await assert.rejects(lease.extend(), { code: 'ERR_DLOCK_LEASE_LOST' });
    });
  }

  test('an empty prefix', async () => {
    await using server = await startRedis();
    await using store = await openStore(server.url, { prefix: '', ...patient });
    await using _lease = await tryAcquire(store, 'import');
    const held = await dlock(['import', '--', 'true'], { store: `${server.url}?prefix=` });
    assert.equal(held.exitCode, 75);
  });
});

test('a --prefix that differs from the URL is a usage error, which names both', async () => {
  await using server = await startRedis();
  const store = `${server.url}?prefix=shop:`;
  for (const args of [['import', '--', 'true'], ['--status'], ['--break', 'import']]) {
    const { exitCode, stderr } = await dlock(['--prefix', 'app:', ...args], { store });
    assert.equal(exitCode, 64);
    assert.match(`${stderr}`, /"shop:" in its URL, and "app:" as an option/);
  }
});

describe('an empty answer says where dlock has looked', { concurrency: 2 }, () => {
  const questions = [
    ['--status'],
    ['--status', 'import'],
    ['--status', 'import', '--once', '2026-11-24'],
    ['--break', 'import'],
  ];

  test('with the prefix, and without the password', async () => {
    await using server = await startRedis();
    await using store = await openStore(server.url, { prefix: 'shop:', ...patient });
    await using _lease = await tryAcquire(store, 'import');
    // The default user needs no password, so Redis accepts any.
    const how = { store: server.url.replace('//', '//default:very-secret@') };
    const place = ` in ${server.url}, under the prefix "dlock:"`;
    for (const args of questions) {
      const empty = await dlock(args, how);
      assert.equal(empty.exitCode, 0);
      assert.ok(`${empty.stderr}`.endsWith(`${place}\n`), `${empty.stderr}`);
    }
    const json = {
      locks: [],
      periods: [],
      job: null,
      complete: true,
      notes: [`found no held lock${place}`],
    };
    assert.deepEqual(await statusOf([], how), json);
    for (const args of questions) {
      const found = await dlock(['--prefix', 'shop:', ...args], how);
      assert.doesNotMatch(`${found.stderr}`, /under the prefix/, args.join(' '));
    }
  });

  test('a directory has no prefix, and a finished period is an answer', async () => {
    const how = { store: fileStore() };
    await dlock(['--once', '2026-11-24', 'import', '--', 'true'], how);
    assert.deepEqual((await statusOf(['imprt'], how)).notes, [`found nothing in ${how.store}`]);
    assert.deepEqual((await statusOf(['import'], how)).notes, []);
  });
});
