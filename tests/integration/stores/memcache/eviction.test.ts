/** A Memcached that has evicted items of a lock's size is refused, unless the user allows that. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { acquire, locked, once, tryAcquire } from 'dlock-js';
import { checkStore } from 'dlock-js/check';
import { MemcacheStore } from 'dlock-js/memcache';
import { openStore } from 'dlock-js/open';
import { MemcacheClient } from 'memcache-client';
import { eventually, isFree } from '../../../../src/testing/fixture.js';
import { say } from '../../../support/memcached-talk.js';
import { passOn, startProxy } from '../../../support/proxy/proxy.js';
import { startTwemproxy } from '../../../support/servers/twemproxy.js';
import { startMemcached } from '../../../support/servers.js';

const timeout = 60_000;
const refusal = {
  refusal: 'eviction',
  message:
    /evicted \d+ items.*never fills up.*stats reset.*allowEviction: true.*allowEviction=true/,
};

const startSmall = () => startMemcached(['-m', '2', '-o', 'slab_automove=0']);

/** Writes more than the server can keep. */
function fill(address: string, itemBytes = 32) {
  const value = 'x'.repeat(itemBytes);
  const set = (_: unknown, page: number) =>
    `set page:${page} 0 0 ${itemBytes} noreply\r\n${value}\r\n`;
  const commands = Array.from({ length: 6_000_000 / (itemBytes + 68) }, set);
  return say(address, `${commands.join('')}version\r\n`, /VERSION/);
}

function connect(server: string) {
  const client = new MemcacheClient({ server, cmdTimeout: timeout });
  return Object.assign(client, { [Symbol.dispose]: () => client.shutdown() });
}

async function statOf(address: string, name: string): Promise<number> {
  const stats = await say(address, 'stats\r\n', /END/);
  return Number(new RegExp(`STAT ${name} (\\d+)`).exec(stats)?.[1]);
}

describe('Memcached', { concurrency: true }, () => {
  test('that has evicted small items is refused, unless eviction is allowed', async () => {
    await using server = await startSmall();
    await fill(server.address);
    using client = connect(server.address);
    const url = `memcache://${server.address}`;
    await using opened = await openStore(url, { timeout });
    for (const store of [new MemcacheStore(client, { timeout }), opened]) {
      await assert.rejects(tryAcquire(store, 'import'), refusal);
      await assert.rejects(acquire(store, 'import'), refusal);
      await assert.rejects(once(store, 'import', '2026-11-24', assert.fail as () => void), refusal);
    }
    await using byOption = await openStore(url, { timeout, allowEviction: true });
    await using byUrl = await openStore(`${url}?allowEviction=true`, { timeout });
    const own = new MemcacheStore(client, { timeout, allowEviction: true });
    for (const store of [byOption, byUrl, own]) {
      assert.ok(await isFree(store, 'import'));
      const { ok, findings } = await checkStore(store);
      assert.ok(ok && findings.some(({ code }) => code === 'eviction-allowed'));
    }
  });

  test('that has evicted only large items passes', async () => {
    await using server = await startSmall();
    using client = connect(server.address);
    await client.set('small', 'x'.repeat(50));
    await fill(server.address, 10_000);
    assert.ok((await statOf(server.address, 'evictions')) > 0);
    assert.ok(await isFree(new MemcacheStore(client, { timeout }), 'import'));
  });

  test('is read again without a new connection, and passes after "stats reset"', async () => {
    await using server = await startSmall();
    let connections = 0;
    await using proxy = await startProxy(() => {
      connections++;
      return server.port;
    });
    using client = connect(`127.0.0.1:${proxy.port}`);
    const create = () => new MemcacheStore(client, { timeout });
    await Promise.all(
      Array.from({ length: 50 }, (_, order) => locked(create(), `${order}`, () => {})),
    );
    const isRefused = () =>
      isFree(create(), 'import').then(
        () => false,
        ({ refusal }) => refusal === 'eviction',
      );
    await fill(server.address);
    await eventually('the store refuses the server', isRefused, timeout);
    await say(server.address, 'stats reset\r\n', /RESET/);
    await eventually('the store accepts it again', async () => !(await isRefused()), timeout);
    assert.equal(connections, 2, 'the client, and its copy for the first reading');
  });

  test('does not pass because it was down during the first attempt', async () => {
    await using server = await startSmall();
    await fill(server.address);
    await using proxy = await startProxy(server.port);
    using client = connect(`127.0.0.1:${proxy.port}`);
    const store = new MemcacheStore(client, { timeout });
    proxy.refuse();
    await assert.rejects(store.acquire('import', 'token', 1_000));
    proxy.accept();
    await assert.rejects(tryAcquire(store, 'import'), refusal);
  });

  test('is refused if it takes no further connection', async () => {
    await using server = await startSmall();
    await fill(server.address);
    let connections = 0;
    await using proxy = await startProxy(server.port, (link) =>
      connections++ ? link.cut() : passOn(link),
    );
    using client = connect(`127.0.0.1:${proxy.port}`);
    await client.version();
    await assert.rejects(tryAcquire(new MemcacheStore(client, { timeout }), 'import'), refusal);
  });

  test('is refused although it stalls at the first stats', async () => {
    await using server = await startSmall();
    await fill(server.address);
    let stalls = 0;
    await using proxy = await startProxy(server.port, (link) => {
      link.server.pipe(link.client);
      link.client.on('close', link.cut).on('data', (bytes: Buffer) => {
        if (!bytes.includes('stats') || stalls++ > 0) link.server.write(bytes);
      });
    });
    using client = connect(`127.0.0.1:${proxy.port}`);
    const store = new MemcacheStore(client, { timeout: 8_000 });
    await assert.rejects(store.acquire('import', 'token', 1_000), /evicted/);
  });

  test('is refused through a subclass, and if its smallest items are large', async () => {
    await using server = await startMemcached(['-m', '2', '-n', '400']);
    await fill(server.address);
    const client = new (class extends MemcacheClient {
      constructor(address: string) {
        super({ server: address, cmdTimeout: timeout });
      }
    })(server.address);
    using _client = { [Symbol.dispose]: () => client.shutdown() };
    await assert.rejects(tryAcquire(new MemcacheStore(client, { timeout }), 'import'), refusal);
  });

  test("passes behind twemproxy, which does not hang up on the application's commands", async () => {
    await using server = await startMemcached();
    await using proxy = await startTwemproxy('memcached', server.port);
    using client = connect(`127.0.0.1:${proxy.port}`);
    await client.set('page', 'cached');
    const taken = isFree(new MemcacheStore(client, { timeout }), 'import');
    assert.equal(Object(await client.get('page')).value, 'cached');
    assert.ok(await taken);
  });
});
