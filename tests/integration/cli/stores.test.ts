/** How the command reaches its store: hosts, sockets and prefixes, and how `-v` describes it. */
import assert from 'node:assert/strict';
import { mkdir, readFile, symlink, writeFile } from 'node:fs/promises';
import { networkInterfaces } from 'node:os';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { pathToFileURL } from 'node:url';
import { execa } from 'execa';
import { createClient } from 'redis';
import {
  assertLine,
  cli,
  dlock,
  fileStore,
  fresh,
  home,
  root,
  running,
} from '../../support/command.js';
import { provide } from '../../support/servers/install.js';
import { memcached, redis } from '../../support/servers/kinds.js';
import { startProcess } from '../../support/servers/processes.js';
import { startSilentServer } from '../../support/servers/silent.js';
import { type OwnServer, sharedMemcached, sharedRedis, startRedis } from '../../support/servers.js';

const hasIpv6 = Object.values(networkInterfaces())
  .flat()
  .some((address) => address?.address === '::1');
const noIpv6 = hasIpv6 ? false : 'this machine has no IPv6';

/** Asserts that the lock is held while the command runs, and free afterwards. */
async function assertExcludes(store: string): Promise<void> {
  const job = fresh('job');
  const { started } = await running([job], 'exec sleep 60', { store });
  const held = await dlock([job, '--', 'true'], { store });
  assert.equal(held.exitCode, 75, String(held.stderr));
  started.kill('SIGTERM');
  await started;
  const free = await dlock([job, '--', 'true'], { store });
  assert.equal(free.exitCode, 0, String(free.stderr));
}

describe('hosts and sockets', () => {
  const password = 'a%b/c@d';
  const secret = encodeURIComponent(password);
  let server: OwnServer;
  let socket: string;

  before(async () => {
    await provide(redis);
    socket = join(home, 'redis socket%.sock');
    const addresses = ['--bind', '127.0.0.1', ...(hasIpv6 ? ['::1'] : [])];
    server = await startProcess(redis, [...addresses, '--unixsocket', socket]);
    const client = await createClient({ url: `redis://127.0.0.1:${server.port}` }).connect();
    await client.aclSetUser('worker', ['on', `>${password}`, '~*', '&*', '+@all']);
    client.destroy();
  });
  after(() => server.stop());

  for (const version of ['redis4', 'redis5', 'redis']) {
    test(`an IPv6 host, a socket and a user, with the package ${version}`, async () => {
      const place = fresh(version);
      await mkdir(join(place, 'node_modules'), { recursive: true });
      await symlink(
        join(root, version === 'redis' ? '' : 'tests', 'node_modules', version),
        join(place, 'node_modules', 'redis'),
      );
      await writeFile(join(place, 'package.json'), '{"type":"module"}');
      await writeFile(join(place, 'cli.js'), await readFile(cli));
      const host = hasIpv6 ? '[::1]' : '127.0.0.1';
      const path = encodeURI(socket);
      for (const store of [
        `redis://worker:${secret}@${host}:${server.port}/1`,
        `redis+unix://worker:${secret}@${path}?db=1`,
        `redis+unix://${path}`,
      ]) {
        const args = [join(place, 'cli.js'), '--store', store, place, '--', 'echo', 'ran'];
        const { exitCode, stdout, stderr } = await execa(process.execPath, args, { reject: false });
        assert.deepEqual([exitCode, stdout, stderr], [0, 'ran', ''], store);
      }
    });
  }

  test('a newline after the URL, as in values from files, is ignored', async () => {
    const url = `redis+unix://worker:${secret}@${encodeURI(socket)}`;
    for (const store of [`${url}\n`, `${url}?db=1\r\n`, ` redis://127.0.0.1:${server.port}\n`]) {
      const outcome = await dlock(['job', '--', 'echo', 'ran'], { store });
      assert.deepEqual([outcome.exitCode, outcome.stdout], [0, 'ran\n'], String(outcome.stderr));
    }
  });

  test('a socket of Redis, with a database', async () => {
    const store = `redis+unix://worker:${secret}@${encodeURI(socket)}?db=3`;
    const url = `redis://127.0.0.1:${server.port}/3`;
    const { started } = await running(['job'], 'exec sleep 60', { store });
    assert.equal((await dlock(['job', '--', 'true'], { store: url })).exitCode, 75);
    started.kill('SIGTERM');
    await started;
  });

  test('an IPv6 host of Memcached', { skip: noIpv6 }, async () => {
    await provide(memcached);
    await using server = await startProcess(memcached, ['-l', '::1']);
    await assertExcludes(`memcache://[::1]:${server.port}`);
  });
});

describe('--prefix', () => {
  test('is the prefix of the keys in Redis', async () => {
    const store = await sharedRedis();
    const client = await createClient({ url: store }).connect();
    const job = fresh('job');
    const { started } = await running(['--prefix', 'app:', job], 'exec sleep 60', { store });
    assert.deepEqual(
      [await client.exists(`app:${job}`), await client.exists(`dlock:${job}`)],
      [1, 0],
    );
    client.destroy();
    assert.equal((await dlock([job, '--', 'true'], { store })).exitCode, 0);
    assert.equal((await dlock(['--prefix=app:', job, '--', 'true'], { store })).exitCode, 75);
    started.kill('SIGTERM');
    await started;
  });

  test('is the prefix of the keys in Memcached, and in all members of a quorum', async () => {
    const memcache = `memcache://${await sharedMemcached()}`;
    const store = `${memcache},${await sharedRedis()}`;
    const job = fresh('job');
    const { started } = await running(['--prefix', 'app:', job], 'exec sleep 60', { store });
    for (const member of store.split(',')) {
      const held = await dlock(['--prefix', 'app:', job, '--', 'true'], { store: member });
      assert.equal(held.exitCode, 75, member);
    }
    assert.equal((await dlock([job, '--', 'true'], { store: memcache })).exitCode, 0);
    started.kill('SIGTERM');
    await started;
  });

  test('64 for a store without prefixes, and for an invalid prefix, before dlock connects', async () => {
    await using server = await startSilentServer();
    const memcache = `memcache://127.0.0.1:${server.port}`;
    const redis = `redis://127.0.0.1:${server.port}`;
    for (const [store, prefix] of [
      [fileStore(), 'app:'],
      [memcache, 'two words'],
      [`${redis},${fileStore()}`, 'app:'],
    ] as const) {
      const env = { DLOCK_STORE: store };
      const outcome = await dlock(['--prefix', prefix, 'job', '--', 'true'], { env });
      assert.equal(outcome.exitCode, 64, String(outcome.stderr));
      assertLine(outcome, /prefix/);
    }
  });
});

describe('-v names the store, without its password', () => {
  const described = async (store: string, args: string[] = []) => {
    const env = { DLOCK_STORE: store };
    const outcome = await dlock(['-v', ...args, 'job', '--', 'true'], { env });
    return String(outcome.stderr).split('\n')[0];
  };

  test('from DLOCK_STORE and from --store, even if the password is a part of its name', async () => {
    await using server = await startRedis(['--requirepass', 'redis']);
    const { port } = server;
    const url = `redis://:redis@127.0.0.1:${port}`;
    const line = `dlock: lock "job": the store is redis://127.0.0.1:${port}`;
    assert.equal(await described(url), line);
    assert.equal(await described('', ['--store', url]), line);
  });

  test('a quorum', async () => {
    const directory = fileStore();
    const quorum = `redis://:secret@127.0.0.1:1,${directory},${pathToFileURL(fresh('other')).href}`;
    assert.match(
      String(await described(quorum)),
      /the store is a majority of redis:\/\/127\.0\.0\.1:1, file:\S+, file:\S+$/,
    );
  });
});
