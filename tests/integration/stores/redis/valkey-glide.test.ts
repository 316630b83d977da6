/** GlideStore on real servers. */

import assert from 'node:assert/strict';
import { after, describe, test } from 'node:test';
import { Decoder, ProtocolVersion } from '@valkey/valkey-glide';
import { acquire, StoreError, tryAcquire } from 'dlock-js';
import { RedisStore } from 'dlock-js/redis';
import { GlideStore } from 'dlock-js/valkey-glide';
import { execa } from 'execa';
import { createClient } from 'redis';
import {
  assertTaken,
  eventually,
  isFree,
  takeWhenFree,
  thief,
} from '../../../../src/testing/fixture.js';
import { openGlide as openHasty } from '../../../support/glide.js';
import { sharedRedis, startRedis } from '../../../support/servers.js';
import { compile } from '../../../support/workers.js';
import { assertWakes, testClient } from '../shared/client-cases.js';

const url = await sharedRedis();

/** GLIDE's default limit of 250 ms is too short for a busy machine. */
const openGlide: typeof openHasty = (to, configuration) =>
  openHasty(to, { requestTimeout: 30_000, ...configuration });

const bytes = { defaultDecoder: Decoder.Bytes };
const sharedListener = await openGlide(url, bytes);
after(() => sharedListener.close());

async function open(listener?: typeof sharedListener, configuration = {}) {
  const client = await openGlide(url, configuration);
  const close = () => {
    client.close();
    if (listener !== sharedListener) listener?.close();
  };
  return { store: new GlideStore(client, { listener }), close };
}

testClient('GlideStore', async () => open(await openGlide(url)), { cases: 'all' });
testClient('GlideStore, a shared listener, and bytes', () => open(sharedListener, bytes));
testClient('GlideStore, without a listener', () => open(), { watch: false });

describe('GlideStore: keys', () => {
  test('GlideStore and RedisStore exclude and wake each other', async () => {
    await using ours = await openGlide(url);
    await using listener = await openGlide(url);
    const theirs = await createClient({ url }).connect();
    after(() => theirs.destroy());
    const [store, other] = [new GlideStore(ours, { listener }), new RedisStore(theirs)];
    await assertWakes(store, other, 'both');
    await assertWakes(other, store, 'both');
    await eventually('it has unsubscribed', async () => {
      return (await theirs.pubSubChannels('dlock:both')).length === 0;
    });
  });

  test('the database of the client applies', async () => {
    await using client = await openGlide(url, { databaseId: 4 });
    const reader = await createClient({ url, database: 4 }).connect();
    after(() => reader.destroy());
    await using lease = await tryAcquire(new GlideStore(client), 'import');
    assert.equal(await reader.get('dlock:import'), lease?.token);
    assert.equal(await reader.get('\0dlock:import'), `${lease?.fence}`);
  });
});

describe('GlideStore: listeners that deliver no messages', () => {
  const deaf = {
    'a listener with a callback for messages': {
      pubsubSubscriptions: { channelsAndPatterns: {}, callback: () => {} },
    },
    'a listener with RESP 2': { protocol: ProtocolVersion.RESP2 },
  };
  for (const [name, configuration] of Object.entries(deaf)) {
    test(`${name}: a waiting caller polls`, async () => {
      await using client = await openGlide(url);
      await using listener = await openGlide(url, configuration);
      const store = new GlideStore(client, { listener, timeout: 500 });
      await assert.rejects(store.watch(name, () => {}));
      const first = await acquire(new GlideStore(client), name);
      const waiting = acquire(new GlideStore(client, { listener }), name);
      await first.release();
      assert.equal(await (await waiting).release(), true);
    });
  }

  test('a listener that is closed during a wait: the waiting caller polls', async () => {
    await using client = await openGlide(url);
    const listener = await openGlide(url);
    const store = new GlideStore(client, { listener });
    await store.acquire('unheard', thief, 60_000);
    const waiting = acquire(store, 'unheard');
    await eventually('it subscribes', async () => {
      return (await client.pubsubChannels()).includes('dlock:unheard');
    });
    listener.close();
    await store.release('unheard', thief);
    assert.equal(await (await waiting).release(), true);
    const late = new GlideStore(client, { listener });
    await assert.rejects(
      late.watch('unheard', () => {}),
      { name: 'ClosingError' },
    );
  });

  test('the client of the store itself is refused as a listener', async () => {
    await using client = await openGlide(url);
    assert.throws(() => new GlideStore(client, { listener: client }), {
      name: 'TypeError',
      message: 'listener of GlideStore must be another client than that of the store',
    });
  });
});

describe("GlideStore: GLIDE's requestTimeout", () => {
  test('a request that timed out in GLIDE fails only after the server has answered it', async () => {
    await using server = await startRedis();
    await using client = await openGlide(server.url, { requestTimeout: 100 });
    await using other = await openGlide(server.url);
    const store = new GlideStore(client, { ttl: 60_000, timeout: 1_000 });
    await server.freeze();
    const attempt = tryAcquire(store, 'frozen');
    await assert.rejects(attempt, { code: 'ERR_DLOCK_STORE', message: /no answer within 1000 ms/ });
    const commands: string[][] = [];
    const watched = {
      customCommand(words: string[]) {
        commands.push(words);
        return client.customCommand(words);
      },
      invokeScript: client.invokeScript,
    };
    const asked = new GlideStore(watched).acquire('asked', thief, 60_000).then(
      () => 'granted',
      (error) => error.name,
    );
    await eventually('the request times out in GLIDE', () => commands.length > 1);
    await server.thaw();
    assert.equal(await asked, 'TimeoutError');
    // The server granted the lock before the request failed.
    await assertTaken(new GlideStore(other), 'asked');
    await takeWhenFree(new GlideStore(other), 'frozen', thief);
  });

  test('a dead server is a StoreError, and is used again after a restart', async () => {
    await using server = await startRedis();
    await using client = await openGlide(server.url);
    const store = new GlideStore(client, { timeout: 1_000 });
    await server.kill();
    await assert.rejects(tryAcquire(store, 'away'), StoreError);
    await server.restart();
    await eventually('the server is used again', () => isFree(store, 'away').catch(() => false));
  });
});

test('GlideStore: a process ends by itself after closing its clients', async () => {
  const file = compile(new URL('./workers/glide-closer.ts', import.meta.url));
  const { stdout } = await execa(process.execPath, [file, url], { timeout: 30_000 });
  assert.equal(stdout, 'closed');
});
