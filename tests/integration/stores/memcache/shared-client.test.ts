/** MemcacheStore on a client that is also the application's cache. */
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { connect as dial } from 'node:net';
import { after, describe, test } from 'node:test';
import { createServer } from 'node:tls';
import { acquire, once } from 'dlock-js';
import { MemcacheStore } from 'dlock-js/memcache';
import { MemcacheClient } from 'memcache-client';
import { doneToken } from '../../../../src/base/token-format.js';
import { randomFrom } from '../../../simulation/world.js';
import { itemOf, say } from '../../../support/memcached-talk.js';
import { passOn, startProxy } from '../../../support/proxy/proxy.js';
import { listenOnFreePort } from '../../../support/servers/ports.js';
import { selfSigned } from '../../../support/servers/tls.js';
import { type OwnServer, startMemcached } from '../../../support/servers.js';
import { ended, forkWorker, nextMessage } from '../../../support/workers.js';
import { slips, surviveUnexpectedItems } from './slips.js';

const { address, port } = await startMemcached();
surviveUnexpectedItems();

const { certificate, files } = await selfSigned();
const tls = createServer({ cert: certificate, key: readFileSync(files.key) }, (client) => {
  const server = dial(port, '127.0.0.1');
  const sockets = [client, server].map((each) =>
    each
      .setNoDelay()
      .on('error', () => {})
      .unref(),
  );
  passOn({ client, server, cut: () => void sockets.map((each) => each.destroy()) });
}).unref();
const tlsPort = await listenOnFreePort(tls);

function connect(options: object = {}) {
  const client = new MemcacheClient({ server: address, noDelay: true, ...options });
  return Object.assign(client, { [Symbol.dispose]: () => client.shutdown() });
}

const kinds = {
  plain: () => connect(),
  TLS: () =>
    connect({ server: `127.0.0.1:${tlsPort}`, tls: { ca: certificate, servername: 'localhost' } }),
  'three connections': () => connect({ server: { server: address, maxConnections: 3 } }),
  'a wrapper that hides the socket'() {
    const client = connect();
    const xsend = client.xsend.bind(client);
    const hidden = (socket: unknown) => ({
      write: (text: string) => Object(socket).write(text),
      cork() {},
      uncork() {},
    });
    client.xsend = (write, options) =>
      xsend(
        typeof write === 'function' ? (socket) => write(hidden(socket) as never) : write,
        options,
      );
    return client;
  },
};

const clean = connect();
after(() => clean.shutdown());
const witness = new MemcacheStore(clean);

for (const [kind, open] of Object.entries(kinds)) {
  test(`${kind}: random cache traffic with slips never gets a held lock granted`, async () => {
    await using held = await acquire(witness, randomUUID(), { ttl: '5m' });
    using cache = open();
    const store = new MemcacheStore(cache);
    const random = randomFrom(1);
    const pick = <T>(items: readonly T[]) => items[Math.floor(random() * items.length)] as T;
    const key = () => `page:${Math.floor(random() * 20)}`;
    const set = () => cache.set(key(), 'x');
    const valid = [set, set, set, () => cache.get(key()), () => cache.delete(key())];
    const counts = { granted: 0, refused: 0, failed: 0 };
    const messages = new Set<string>();
    for (let round = 0; round < 300; round++) {
      const traffic = Array.from({ length: 8 }, () =>
        pick(random() < 0.1 ? Object.values(slips) : valid)(cache),
      );
      const answered = Promise.allSettled(traffic);
      try {
        const { granted } = await store.acquire(held.name, `token${round}`, 60_000);
        counts[granted ? 'granted' : 'refused']++;
      } catch (error) {
        counts.failed++;
        messages.add((error as Error).message);
      }
      await answered;
    }
    assert.equal(counts.granted, 0);
    assert.ok(counts.refused > 0 && counts.failed > 0, JSON.stringify(counts));
    for (const message of messages)
      assert.match(message, /reply to another command.*key or lifetime.*client of its own/);
    assert.equal(await itemOf(address, `dlock:${held.name}`), held.token);
  });
}

for (const kind of ['plain', 'TLS', 'three connections'] as const) {
  test(`${kind}: a grant or a renewal costs one more request only once the application has used the client`, async (t) => {
    using client = kinds[kind]();
    const xsend = t.mock.method(client, 'xsend').mock;
    async function requests() {
      const [store, name] = [new MemcacheStore(client), randomUUID()];
      const counts: number[] = [];
      for (const step of [
        () => store.acquire(name, 'ours', 60_000),
        () => store.acquire(name, 'theirs', 60_000),
        () => store.extend(name, 'ours', 60_000, 1, { label: 'wéb', since: 0 }),
        () => store.release(name, 'ours'),
      ]) {
        xsend.resetCalls();
        await step();
        // The store does not await the write of the owner. Until its reply, the application would avoid that connection.
        await Promise.allSettled(xsend.calls.map(({ result }) => result));
        counts.push(xsend.callCount());
      }
      return counts;
    }
    assert.deepEqual(await requests(), [2, 2, 3, 2], 'the first attempt also pings the server');
    assert.deepEqual(await requests(), [1, 2, 3, 2], 'a second store is not the application');
    await Promise.all([...'abc'].map((key) => client.get(key)));
    assert.deepEqual(await requests(), [2, 2, 4, 2]);
  });
}

describe('a reply that fits the command, but belongs to the cache', () => {
  /** A lease behind a proxy, which answers the next commands that contain these parts in place of the server. */
  async function deceived(...lies: [part: string, reply: string][]) {
    let isArmed = false;
    const proxy = await startProxy(port, ({ client, server }) => {
      server.pipe(client).on('data', (bytes: Buffer) => {
        if (isArmed && lies[0] && `${bytes}`.includes(lies[0][0]))
          client.write(`${lies.shift()?.[1]}\r\n`);
        else server.write(bytes);
      });
    });
    const client = connect({ server: `127.0.0.1:${proxy.port}` });
    await client.get('page');
    const store = new MemcacheStore(client, { owner: false });
    const lease = await acquire(store, randomUUID(), {
      renew: false,
    });
    isArmed = true;
    const close = async () => {
      await proxy[Symbol.asyncDispose]();
      assert.deepEqual(lies, []);
    };
    return { store, lease, key: `dlock:${lease.name}`, [Symbol.asyncDispose]: close };
  }

  test('STORED does not prove a renewal', async () => {
    await using scene = await deceived(['cas', 'STORED']);
    await scene.lease.extend('1h');
    assert.match(await say(address, `mg ${scene.key} t\r\n`, /\r\n/), / t3\d{3}\b/);
  });

  test('STORED does not prove the record of a period', async () => {
    await using scene = await deceived([`\r\n${doneToken}\r\n`, 'STORED']);
    const name = randomUUID();
    assert.equal((await once(scene.store, name, '2026-11-24', () => {})).ran, true);
    assert.deepEqual(await once(witness, name, '2026-11-24', () => {}), {
      ran: false,
      reason: 'done',
    });
  });

  test('cache misses in a row do not end a lease', async () => {
    await using scene = await deceived(['gets', 'END'], ['gets', 'END']);
    await scene.lease.extend();
    assert.equal(scene.lease.held, true);
  });

  test('a cache miss does not prevent a release', async () => {
    await using scene = await deceived(['gets', 'END']);
    assert.equal(await scene.lease.release(), true);
    assert.equal(await itemOf(address, scene.key), undefined);
  });

  test('a lock that is really gone still ends its lease', async () => {
    await using scene = await deceived();
    await say(address, `delete ${scene.key}\r\n`, /\r\n/);
    await assert.rejects(scene.lease.extend(), { reason: 'not-ours' });
    assert.equal(await itemOf(address, scene.key), undefined);
  });
});

describe('client.shutdown()', { concurrency: true }, () => {
  const start = (story: string, held: string) =>
    forkWorker(new URL('workers/script.ts', import.meta.url), [address, story, held], {
      timeout: 40_000,
    });

  for (const story of [
    'a wait runs out',
    'a wait is aborted while its request is in flight',
    'a wait is aborted while its grant is in flight',
    'a wait is aborted while the client connects',
    'the release follows the shutdown',
  ]) {
    test(`the script ends if ${story}`, async () => {
      await using held = await acquire(witness, randomUUID());
      assert.equal(await ended(start(story, held.name)), 0);
    });
  }

  for (const story of [
    'a leader',
    'a leader whose connection is reopened by a release',
    'a leader with a wrapped store on a reopened connection',
  ]) {
    test(`${story} stays alive while it is idle`, async (t) => {
      const leader = start(story, randomUUID());
      t.after(() => leader.kill());
      assert.equal(await nextMessage(leader), 'renewed');
    });
  }
});

describe('after a restart of the server', { concurrency: true }, () => {
  async function start(story: string, server: OwnServer & { address: string }) {
    const script = new URL('workers/script.ts', import.meta.url);
    const worker = forkWorker(script, [server.address, story, 'job'], { timeout: 40_000 });
    assert.equal(await nextMessage(worker), 'ready');
    await server.restart();
    worker.send('restarted');
    return worker;
  }

  test('a new leader stays alive while it is idle', async (t) => {
    await using server = await startMemcached();
    const leader = await start('a leader with a wrapped store after a restart', server);
    t.after(() => leader.kill());
    assert.equal(await nextMessage(leader), 'renewed');
  });

  test('a script ends if its release follows the shutdown', async () => {
    await using server = await startMemcached();
    const script = await start('the release follows a restart and the shutdown', server);
    assert.equal(await ended(script), 0);
  });
});
