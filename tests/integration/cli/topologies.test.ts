/** The command on a cluster of Redis, and through sentinels. */
import assert from 'node:assert/strict';
import { after, describe, test } from 'node:test';
import { acquire } from 'dlock-js';
import { openStore } from 'dlock-js/open';
import { eventually } from '../../../src/testing/fixture.js';
import { dlock as start, statusOf } from '../../support/command.js';
import { startCluster } from '../../support/servers/cluster.js';
import { ask } from '../../support/servers/ports.js';
import { startSentinelGroup } from '../../support/servers/sentinel.js';
import { startSilentServer } from '../../support/servers/silent.js';

const cluster = await startCluster();
after(() => cluster.stop());
const group = await startSentinelGroup();
after(() => group.stop());

const dlock = (store: string, ...args: string[]) => start(args, { store });

const addresses = (servers: readonly { port: number }[]) =>
  servers.map(({ port }) => `127.0.0.1:${port}`).join();

const stores = {
  cluster: `redis+cluster://${addresses(cluster.nodes)}`,
  sentinel: `redis+sentinel://${addresses(group.sentinels)}/${group.name}`,
};

for (const [name, store] of Object.entries(stores)) {
  test(`${name}: one command runs, a second is refused, and a third waits`, async () => {
    const lock = `import by ${name}`;
    const first = dlock(store, lock, '--', 'sh', '-c', 'echo $DLOCK_FENCE; read line');
    let output = '';
    first.stdout?.on('data', (chunk) => {
      output += chunk;
    });
    await eventually('it runs', () => /^\d+\n/.test(output), 60_000);
    assert.equal((await dlock(store, lock, '--', 'true')).exitCode, 75);
    const third = dlock(store, '--wait', 'forever', lock, '--', 'true');
    first.stdin?.end('go on\n');
    assert.equal((await first).exitCode, 0);
    assert.equal((await third).exitCode, 0);
  });

  test(`${name}: --status lists the locks of all nodes, and --break frees one`, async () => {
    await using opened = await openStore(store, { prefix: 'list:' });
    // Each of the first three is on another node.
    const names = ['a', 'b', 'c', 'd', 'e', 'f'].map((tag) => `{${tag}}`);
    for (const each of names) await acquire(opened, each, { ttl: '5m', renew: false });
    await dlock(store, '--prefix', 'list:', '--break', '--force', '{f}');
    const { locks } = await statusOf(['--prefix', 'list:'], { store });
    assert.deepEqual(
      locks.map((lock: { name: string }) => lock.name),
      names.slice(0, -1),
    );
  });
}

describe('addresses that do not answer are skipped', { concurrency: 2 }, () => {
  const silent = [startSilentServer(), startSilentServer(), startSilentServer()];
  after(async () => {
    for (const server of silent) await (await server)[Symbol.asyncDispose]();
  });
  const real = {
    'redis+cluster': addresses(cluster.nodes.slice(0, 1)),
    'redis+sentinel': `${addresses(group.sentinels.slice(0, 1))}/${group.name}`,
  };

  for (const [scheme, answering] of Object.entries(real)) {
    test(scheme, async () => {
      const nodes = `${addresses(await Promise.all(silent))},127.0.0.1:1,${answering}`;
      const outcome = await dlock(`${scheme}://${nodes}`, 'import', '--', 'echo', 'ran');
      assert.deepEqual([outcome.exitCode, outcome.stdout], [0, 'ran\n'], String(outcome.stderr));
    });
  }
});

test('locks on a working node are available while all other nodes are frozen', async () => {
  const [first, ...others] = cluster.nodes;
  assert.ok(first);
  // Finds a lock of this node: for keys of other nodes it answers MOVED, and a replica always does.
  const names = Array.from({ length: 50 }, (_, index) => `import-${index}`);
  const answers = await Promise.all(names.map((name) => ask(first.port, `GET dlock:${name}`)));
  const name = names[answers.indexOf('$-1\r\n')];
  assert.ok(name, 'the first node is a master');
  await Promise.all(others.map((node) => node.freeze()));
  try {
    const outcome = await dlock(`redis+cluster://${addresses([first])}`, name, '--', 'echo', 'ran');
    assert.deepEqual([outcome.exitCode, outcome.stdout], [0, 'ran\n'], String(outcome.stderr));
  } finally {
    await Promise.all(others.map((node) => node.thaw()));
  }
});

test('for a redis:// URL of a cluster node, the error names redis+cluster://', async () => {
  const [first] = cluster.nodes;
  const names = Array.from({ length: 50 }, (_, index) => `import-${index}`);
  const answers = await Promise.all(
    names.map((name) => ask(Number(first?.port), `GET dlock:${name}`)),
  );
  const elsewhere = names.find((_, index) => answers[index]?.startsWith('-MOVED'));
  assert.ok(elsewhere);
  for (const wait of ['0', 'forever']) {
    const url = `redis://127.0.0.1:${first?.port}`;
    const { exitCode, stderr } = await dlock(url, '--wait', wait, elsewhere, '--', 'true');
    assert.equal(exitCode, 69);
    assert.match(String(stderr), /MOVED .*redis\+cluster:\/\/.*\)\n$/);
  }
});

for (const store of ['redis+cluster://127.0.0.1:1', 'redis+sentinel://127.0.0.1:1/main']) {
  test(`69 for ${store} without a server`, async () => {
    const { exitCode, stderr } = await dlock(store, 'import', '--', 'true');
    assert.equal(exitCode, 69, String(stderr));
  });
}
