/** A Redis that may evict held locks is refused, unless the user allows that. */
import assert from 'node:assert/strict';
import { after, describe, test } from 'node:test';
import { acquire, type LockStore, once, settled, tryAcquire } from 'dlock-js';
import { checkStore } from 'dlock-js/check';
import { openStore } from 'dlock-js/open';
import { RedisStore } from 'dlock-js/redis';
import { createClient } from 'redis';
import { eventually, isFree } from '../../../../src/testing/fixture.js';
import { clients, connected, type OpeningClient } from '../../../support/clients.js';
import { assertLine, dlock, statusOf } from '../../../support/command.js';
import { callsIn, scriptCallsIn } from '../../../support/commandstats.js';
import { startProxy } from '../../../support/proxy/proxy.js';
import { masterOf, startCluster } from '../../../support/servers/cluster.js';
import { ask } from '../../../support/servers/ports.js';
import { startRedis } from '../../../support/servers.js';

const policy = ['--maxmemory-policy', 'volatile-lru'];
const evicts = ['--maxmemory', '50mb', ...policy];
const beginToEvict = (port: number) =>
  ask(port, 'CONFIG SET maxmemory 50mb maxmemory-policy volatile-lru', 60_000);
const refusal = {
  code: 'ERR_DLOCK_STORE',
  refusal: 'eviction',
  message: /maxmemory-policy volatile-lru.* to noeviction.*allowEviction: true.*allowEviction=true/,
};
const denied = { refusal: 'eviction', message: /permission \+info.*allowEviction: true/ };
const timeout = 60_000;

const evicting = await startRedis(evicts);
after(() => evicting.stop());

async function assertRefused(store: LockStore, name: string): Promise<void> {
  await assert.rejects(tryAcquire(store, name), refusal);
  await assert.rejects(acquire(store, name), refusal);
  await assert.rejects(tryAcquire(store, name, { limit: 2 }), refusal);
  await assert.rejects(once(store, name, '2026-11-24', assert.fail as () => void), refusal);
}

const { 'memcache-client': _, ...toRedis } = clients;
for (const [name, open] of Object.entries(toRedis)) {
  test(`${name}: each kind of attempt is refused and takes no lock, unless eviction is allowed`, async () => {
    await using client = await connected<OpeningClient>(open(evicting.url));
    await assertRefused(client.createStore({ timeout }), name);
    assert.ok(await isFree(client.createStore({ timeout, allowEviction: true }), name));
    const invalid = { allowEviction: 'false' as never };
    assert.throws(() => client.createStore(invalid), /allowEviction .* be a boolean/);
  });
}

test('a refusal leaves no request in doubt, so it does not delay the end of the program', async () => {
  await using store = await openStore(evicting.url, { timeout: '1h' });
  await assert.rejects(tryAcquire(store, 'doubt'), refusal);
  assert.equal(await settled(store, { wait: timeout }), true);
});

test('a command function is refused, too', async () => {
  await using opened = await connected(clients['node-redis 6'](evicting.url));
  const send = (command: string, args: string[]) => opened.client.sendCommand([command, ...args]);
  await assertRefused(new RedisStore(send, { timeout }), 'function');
});

test('openStore takes allowEviction as an option, and as a parameter of the URL', async () => {
  const withValue = (value: string) => `${evicting.url}?allowEviction=${value}`;
  for (const url of [evicting.url, withValue('false')]) {
    await using store = await openStore(url, { timeout });
    await assertRefused(store, 'opened');
  }
  await using byOption = await openStore(evicting.url, { timeout, allowEviction: true });
  await using byUrl = await openStore(withValue('true'), { timeout });
  await using other = await openStore('memory:', { allowEviction: true });
  for (const store of [byOption, byUrl, other]) assert.ok(await isFree(store, 'opened'));
  await assert.rejects(openStore(`${evicting.url}?family=0?allowEviction=true`), /second \?/);
  await assert.rejects(openStore(withValue('yes')), /allowEviction .* one of true, false/);
  await assert.rejects(openStore(evicting.url, { allowEviction: 1 as never }), TypeError);
});

describe('a server passes', () => {
  test('if it has no limit on its memory', async () => {
    await using server = await startRedis(policy);
    await using store = await openStore(server.url, { timeout });
    assert.ok(await isFree(store, 'import'));
  });

  test('if it has no INFO', async () => {
    await using server = await startRedis([...evicts, '--rename-command', 'INFO', '']);
    await using store = await openStore(server.url, { timeout });
    assert.ok(await isFree(store, 'import'));
  });
});

test('a user who may not read the policy is refused, unless eviction is allowed', async () => {
  await using server = await startRedis();
  await ask(server.port, 'ACL SETUSER default -@dangerous', timeout);
  await using store = await openStore(server.url, { timeout });
  await assert.rejects(tryAcquire(store, 'import'), denied);
  await using allowing = await openStore(server.url, { timeout, allowEviction: true });
  assert.ok(await isFree(allowing, 'import'));
});

/** A server like those of Redis Cloud. The proxy makes each script call a command that scripts may not use. */
async function startForbidding(args: string[]) {
  const server = await startRedis(args);
  const sent: string[] = [];
  const proxy = await startProxy(server.port, (link) => {
    link.server.pipe(link.client);
    link.client.on('close', link.cut).on('data', (bytes: Buffer) => {
      sent.push(bytes.toString('latin1'));
      link.server.write(
        `${sent.at(-1)}`.replaceAll("try('INFO', 'memory')", "try('SAVE')".padEnd(21)),
        'latin1',
      );
    });
  });
  const stop = async () => {
    await proxy[Symbol.asyncDispose]();
    await server.stop();
  };
  const countInfo = () => sent.join('').match(/\r\ninfo\r\n/gi)?.length ?? 0;
  return {
    url: `redis://127.0.0.1:${proxy.port}`,
    port: server.port,
    countInfo,
    [Symbol.asyncDispose]: stop,
  };
}

describe('if scripts may not call INFO', () => {
  for (const [name, open] of Object.entries(toRedis)) {
    test(`${name}: a server that evicts is refused`, async () => {
      await using server = await startForbidding(evicts);
      await using client = await connected<OpeningClient>(open(server.url));
      await assertRefused(client.createStore({ timeout }), name);
    });
  }

  test('a command function is refused, too', async () => {
    await using server = await startForbidding(evicts);
    await using opened = await connected(clients['node-redis 6'](server.url));
    const send = (command: string, args: string[]) => opened.client.sendCommand([command, ...args]);
    await assertRefused(new RedisStore(send, { timeout }), 'function');
  });

  test('a user who may not read the policy is refused', async () => {
    await using server = await startForbidding([]);
    await ask(server.port, 'ACL SETUSER default -info', timeout);
    await using store = await openStore(server.url, { timeout });
    await assert.rejects(tryAcquire(store, 'import'), denied);
  });

  test('the stores of one client share a plain INFO', async () => {
    await using server = await startForbidding([]);
    await using client = await connected(clients['node-redis 6'](server.url));
    for (let order = 0; order < 30; order++)
      assert.ok(await isFree(client.createStore({ timeout }), 'import'));
    assert.ok(server.countInfo() < 10, `${server.countInfo()} times`);
  });

  test('many attempts share a plain INFO, which is sent again later', async () => {
    await using server = await startForbidding([]);
    await using store = await openStore(server.url, { timeout });
    const orders = Array.from({ length: 300 }, (_, order) => isFree(store, `order ${order}`));
    assert.ok((await Promise.all(orders)).every(Boolean));
    assert.ok(server.countInfo() < 10, `${server.countInfo()} times`);
    await beginToEvict(server.port);
    const isRefused = () => isFree(store, 'import').then(() => false, Boolean);
    await eventually('the store notices the new policy', isRefused, timeout);
  });
});

test('the policy costs no request, is no longer read for each new name, and is read again later', async () => {
  await using server = await startRedis();
  const client = await createClient({ url: server.url }).connect();
  await using _client = { [Symbol.asyncDispose]: async () => client.destroy() };
  const store = new RedisStore(client, { timeout });
  for (let order = 0; order < 1_000; order++) await store.acquire(`order ${order}`, 'a', 60_000);
  const stats = await client.info('commandstats');
  assert.equal(scriptCallsIn(stats), 1_000);
  assert.ok(callsIn(stats, 'info') < 300, stats);
  await beginToEvict(server.port);
  const isRefused = () => isFree(store, 'import').then(() => false, Boolean);
  await eventually('the store notices the new policy', isRefused, timeout);
  await assertRefused(store, 'order 0');
});

test('a period whose work is done is recorded, although the store has begun to refuse the server', async () => {
  await using server = await startRedis();
  await using store = await openStore(server.url, { timeout });
  await once(store, 'import', '2026-11-24', async () => {
    await beginToEvict(server.port);
    await assertRefused(store, 'export');
  });
  assert.equal((await statusOf(['import'], { store: server.url })).periods[0].state, 'done');
});

test('in a cluster, exactly the locks of the master that evicts are refused', async () => {
  await using cluster = await startCluster();
  const master = await masterOf(cluster.nodes, 'dlock:import');
  await beginToEvict(master.port);
  await using store = await openStore(cluster.url.replace('redis', 'redis+cluster'), { timeout });
  for (const name of [...'abcdefghijkl', 'import']) {
    if ((await masterOf(cluster.nodes, `dlock:${name}`)) !== master)
      assert.ok(await isFree(store, name));
    else await assert.rejects(tryAcquire(store, name), refusal);
  }
});

test('a quorum names the policy if too few members are left, and its check names it once for each', async () => {
  await using second = await startRedis(evicts);
  await using sound = await startRedis();
  await using store = await openStore([evicting.url, second.url, sound.url].join());
  await assert.rejects(tryAcquire(store, 'quorum'), refusal);
  const { findings } = await checkStore(store);
  const named = findings.filter(({ message }) => message.includes('volatile-lru'));
  assert.deepEqual(
    named.map(({ code }) => code),
    ['eviction', 'eviction'],
  );
});

test('a quorum is in an outage, and not refused, if the members that may come back are a majority', async () => {
  await using sound = await startRedis();
  const down = await startRedis();
  await down.stop();
  await using store = await openStore([evicting.url, down.url, sound.url].join());
  const error = await tryAcquire(store, 'outage').catch((error) => error);
  assert.match(error.message, /no majority.*volatile-lru/);
  assert.equal('refusal' in error, false);
});

test('the command refuses the server even with --wait, but --status and --break work', async () => {
  const how = { store: evicting.url };
  const run = await dlock(['--wait', 'forever', 'command', '--', 'echo', 'ran'], how);
  assert.deepEqual([run.exitCode, run.stdout], [69, '']);
  assertLine(run, refusal.message);
  await using store = await openStore(evicting.url, { timeout, allowEviction: true });
  await acquire(store, 'command', { ttl: '5m', renew: false });
  assert.equal((await statusOf(['command'], how)).locks[0].holders.length, 1);
  assert.equal((await dlock(['--break', '--force', 'command'], how)).exitCode, 0);
  const allowed = { store: `${evicting.url}?allowEviction=true` };
  assert.equal((await dlock(['command', '--', 'echo', 'ran'], allowed)).stdout, 'ran\n');
});
