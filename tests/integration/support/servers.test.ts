/** Tests the servers for the tests: they start, can be stopped and frozen, and do not keep running afterwards. */

import assert from 'node:assert/strict';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import { describe, it } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { execa } from 'execa';
import { eventually } from '../../../src/testing/fixture.js';
import { temporaryDirectory } from '../../support/servers/directories.js';
import * as kinds from '../../support/servers/kinds.js';
import { ask } from '../../support/servers/ports.js';
import { startProcess } from '../../support/servers/processes.js';
import { sharedRedis, startMemcached, startRedis } from '../../support/servers.js';

const redis = {
  name: 'Redis',
  start: startRedis,
  arguments: ['--maxmemory', '12345678'],
  settings: { question: 'CONFIG GET maxmemory', answer: /12345678/ },
  write: { question: 'SET key value', answer: /OK/ },
  read: { question: 'EXISTS key', found: /:1/, missing: /:0/ },
};

const memcached = {
  name: 'Memcached',
  start: startMemcached,
  arguments: ['-M', '-m', '7'],
  settings: { question: 'stats settings', answer: /maxbytes 7340032/ },
  write: { question: 'set key 0 0 5\r\nvalue', answer: /STORED/ },
  read: { question: 'get key', found: /VALUE/, missing: /^END/ },
};

for (const kind of [redis, memcached]) {
  const { name, start, settings, write, read } = kind;

  describe(`${name} for a single test`, () => {
    it('answers, and was given the arguments', async () => {
      await using server = await start(kind.arguments);
      assert.match(await answer(server.port, write.question), write.answer);
      assert.match(await answer(server.port, settings.question), settings.answer);
    });

    it('listens at one loopback address only', async () => {
      await using server = await start();
      assert.equal(await accepts(server.port), true);
      assert.equal(await accepts(server.port, '127.0.0.2'), false);
    });

    it('answers nothing while frozen, and all of it once thawed', async () => {
      await using server = await start();
      await server.freeze();
      assert.equal(await ask(server.port, read.question, 300), undefined);
      const late = answer(server.port, read.question);
      await server.thaw();
      assert.match(await late, read.missing);
    });

    for (const state of ['running', 'frozen']) {
      it(`is killed ${state}, and restarts as it was, but empty`, async () => {
        await using server = await start(kind.arguments);
        assert.match(await answer(server.port, write.question), write.answer);
        assert.match(await answer(server.port, read.question), read.found);
        if (state === 'frozen') await server.freeze();
        await server.kill();
        assert.equal(await accepts(server.port), false);
        await server.restart();
        assert.match(await answer(server.port, read.question), read.missing);
        assert.match(await answer(server.port, settings.question), settings.answer);
      });
    }

    it('stops for good, however often it is told', async () => {
      const server = await start();
      await server.stop();
      await server.stop();
      assert.equal(await accepts(server.port), false);
    });
  });
}

// The code under the following tests is the same for all kinds of servers.
describe('a server', () => {
  it('tells why it does not come up', async () => {
    await assert.rejects(
      startRedis(['--no-such-option', '1']),
      /does not come up: .*no-such-option/s,
    );
  });

  it('does not keep the process of the tests alive, and ends with it', async () => {
    const child = run(`console.log((await servers.startRedis()).port)`);
    const { stdout, exitCode } = await child;
    assert.equal(exitCode, 0);
    await isGone(Number(stdout));
  });

  for (const signal of ['SIGTERM', 'SIGINT', 'SIGKILL'] as const) {
    const skip = signal === 'SIGKILL' && process.platform !== 'linux' && 'only Linux can do that';

    it(`ends, even frozen, with a process of tests that ${signal} ends`, { skip }, async () => {
      const child = run(`
          const server = await servers.startRedis();
          await server.freeze();
          console.log(server.port);
          setInterval(() => {}, 1_000);`);
      const [port] = await once(child.stdout, 'data');
      child.kill(signal);
      assert.equal((await child).signal, signal);
      await isGone(Number(port));
    });
  }
});

describe('a server on the host, even if others run in Docker', () => {
  it('reaches a peer', async () => {
    await using master = await startRedis(['--repl-diskless-sync-delay', '0']);
    await using replica = await startRedis(['--replicaof', '127.0.0.1', `${master.port}`], {
      onHost: true,
    });
    await eventually('the replica is connected', async () =>
      /link_status:up/.test(await answer(replica.port, 'INFO replication')),
    );
  });

  it("writes to the test's files", async () => {
    const folder = temporaryDirectory();
    await using server = await startRedis(['--dir', folder], { onHost: true });
    assert.match(await answer(server.port, 'SAVE'), /OK/);
    assert.ok(existsSync(join(folder, 'dump.rdb')));
  });
});

describe('the server that all tests share', () => {
  it('is started once', async () => {
    const address = await sharedRedis();
    assert.equal(await sharedRedis(), address);
    const port = Number(address.split(':').at(-1));
    assert.match(await answer(port, redis.write.question), redis.write.answer);
  });

  it('is the one that the environment names', async () => {
    const environment = { DLOCK_TEST_SERVERS: '', DLOCK_TEST_REDIS_URL: 'there' };
    const { stdout } = await run(`console.log(await servers.sharedRedis())`, environment);
    assert.equal(stdout, 'there');
  });
});

describe('a missing server', () => {
  const nowhere = { PATH: '', DOCKER_HOST: 'unix:///nowhere/docker.sock' };

  it('is an error that names the three ways to get one', async () => {
    const { stderr, exitCode } = await run(`await servers.startRedis()`, {
      ...nowhere,
      DLOCK_TEST_SERVERS: '',
    });
    assert.equal(exitCode, 1);
    assert.match(stderr, /There is no Redis for the tests/);
    assert.match(stderr, /set DLOCK_TEST_REDIS_URL to/);
    assert.match(stderr, /let Docker run/);
    assert.match(stderr, /apt-get install -y redis-server/);
    assert.match(stderr, /tried: no Docker engine listens at unix:\/\/\/nowhere\/docker.sock; /);
  });

  it('is skipped and reported by npm test, but fails it in CI', async () => {
    const suite = 'tests/support/suites.ts quick integration/stores/redis/store errors/shown';
    const npmTest = (required: string) =>
      execa(process.execPath, ['--import=tsx', ...suite.split(' ')], {
        env: {
          ...nowhere,
          NODE_TEST_CONTEXT: undefined,
          DLOCK_TEST_SERVERS: '',
          DLOCK_TEST_REQUIRE_SERVERS: required,
        },
      });
    const { stdout } = await npmTest('');
    assert.match(stdout, /pass [1-9].*SKIPPED:.*store\.test\.ts.*apt-get install -y redis/s);
    await assert.rejects(npmTest('1'), /There is no Redis/);
  });

  it('is an error that says so where it must come from Docker', async () => {
    const { stderr, exitCode } = await run(`await servers.startRedis()`, {
      ...nowhere,
      DLOCK_TEST_SERVERS: 'docker',
    });
    assert.equal(exitCode, 1);
    assert.match(stderr, /DLOCK_TEST_SERVERS=docker, but no Docker engine listens/);
  });
});

it('Redis starts empty, whatever lies in the temporary folder', async () => {
  const folder = temporaryDirectory();
  await using other = await startProcess(kinds.redis, ['--dir', folder]);
  assert.match(await answer(other.port, 'SET key value'), /OK/);
  assert.match(await answer(other.port, 'SAVE'), /OK/);
  assert.ok(existsSync(join(folder, 'dump.rdb')));
  const program = `
    const server = await servers.startRedis();
    const { createClient } = await import('redis');
    const client = await createClient({ url: server.url }).connect();
    console.log(await client.dbSize());
    client.destroy();`;
  const process = { DLOCK_TEST_SERVERS: '', DOCKER_HOST: 'unix:///nowhere/docker.sock' };
  assert.equal((await run(program, { ...process, TMPDIR: folder })).stdout, '0');
});

/** The beginning of the server's answer, which may take a while. */
async function answer(port: number, question: string): Promise<string> {
  const text = await ask(port, question, 10_000);
  return text ?? assert.fail(`no answer to ${question}`);
}

async function accepts(port: number, host = '127.0.0.1'): Promise<boolean> {
  const socket = connect(port, host);
  try {
    await once(socket, 'connect', { signal: AbortSignal.timeout(10_000) });
    return true;
  } catch {
    return false; // refused
  } finally {
    socket.destroy();
  }
}

/** Waits until the server has stopped. Removing a container takes a while. */
async function isGone(port: number): Promise<void> {
  const end = performance.now() + 60_000;
  while (await accepts(port)) {
    assert.ok(performance.now() < end, 'the server is still running');
    await sleep(50);
  }
}

/** Runs code in a separate process, with the exports of servers.ts as `servers`. */
function run(code: string, env: Record<string, string> = {}) {
  const module = new URL('../../support/servers.ts', import.meta.url);
  const program = `const servers = await import('${module}'); ${code}`;
  return execa(process.execPath, ['--import=tsx', '--input-type=module', '--eval', program], {
    env,
    reject: false,
    stdin: 'ignore',
  });
}
