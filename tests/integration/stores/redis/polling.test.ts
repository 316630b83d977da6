/**
 * Redis clients that cannot receive wake-ups. A process with such a client polls, but has a place in the queue like all
 * others, and so is served in its turn.
 */
import assert from 'node:assert/strict';
import { after, describe, test } from 'node:test';
import { type LockStore, locked } from 'dlock-js';
import { IoredisStore } from 'dlock-js/ioredis';
import { RedisStore } from 'dlock-js/redis';
import { GlideStore } from 'dlock-js/valkey-glide';
import { Redis } from 'ioredis';
import { createClient, createClientPool } from 'redis';
import { reservationTtl } from '../../../../src/stores/shared/queue-policy.js';
import { eventually, takeWhenFree, thief } from '../../../../src/testing/fixture.js';
import { openGlide } from '../../../support/glide.js';
import { startProxy } from '../../../support/proxy/proxy.js';
import { type Library, loadLastRelease, whyNotReleased } from '../../../support/released.js';
import { documentedRights } from '../../../support/rights.js';
import { startRedis } from '../../../support/servers.js';

const server = await startRedis();
const refusing = await startProxy(server.port);
refusing.refuse();
after(() => refusing[Symbol.asyncDispose]());
const admin = await connect();
after(() => server.stop());

async function connect(options: object = {}) {
  const client = createClient({ url: server.url, ...options }).on('error', () => {});
  after(() => client.destroy());
  return client.connect();
}

/** A store with its own client, which creates its duplicates by `duplicate`. */
async function storeWith(duplicate: (own: () => object) => object): Promise<LockStore> {
  const client = await connect();
  const own = client.duplicate.bind(client);
  return new RedisStore(Object.assign(client, { duplicate: () => duplicate(own) }) as never);
}

const [rights = []] = await documentedRights();
await admin.sendCommand(['ACL', ...rights]);

const kinds: Record<string, () => Promise<LockStore>> = {
  async 'a pool'() {
    const pool = createClientPool({ url: server.url });
    after(() => pool.destroy());
    await pool.connect();
    return new RedisStore(pool);
  },
  'a client that cannot be duplicated': () =>
    storeWith(() => {
      throw new Error('no more connections');
    }),
  'a client whose duplicates find no server': () =>
    storeWith(() => createClient({ url: `redis://127.0.0.1:${refusing.port}` })),
  async 'a user who may not subscribe'() {
    await admin.aclSetUser('deaf', ['on', '>secret', '~*', '&*', '+@all', '-subscribe']);
    return new RedisStore(await connect({ username: 'deaf', password: 'secret' }));
  },
  async 'GLIDE without a listener'() {
    const client = await openGlide(server.url, { requestTimeout: 30_000 });
    after(() => client.close());
    return new GlideStore(client);
  },
};

/**
 * Lets the stores join the queue one after another, and asserts that they are served in that order.
 *
 * @param polling how many of them must have a place without a mailbox.
 * @param versions which version of the library uses the store with the same index. Default: the current one.
 */
async function assertInTurn(
  stores: readonly LockStore[],
  name: string,
  polling: number,
  versions: readonly Pick<Library, 'locked'>[] = [],
) {
  const holder = new RedisStore(admin);
  await takeWhenFree(holder, name, thief);
  const places = () => admin.hVals(`\0\0\0\0\0dlock:${name}`);
  const turns: { index: number; time: number }[] = [];
  const waits = [];
  for (const [index, store] of stores.entries()) {
    const note = () => turns.push({ index, time: performance.now() });
    waits.push((versions[index]?.locked ?? locked)(store, name, note, { wait: Infinity }));
    await eventually('it has a place', async () => (await places()).length > index);
  }
  const withoutMailbox = async () => (await places()).filter((place) => place.endsWith(' '));
  await eventually('the others listen', async () => (await withoutMailbox()).length === polling);
  let freeSince = performance.now();
  await Promise.all([holder.release(name, thief), ...waits]);
  for (const [rank, { index, time }] of turns.entries()) {
    // After a stall, a reservation may have expired, and then any process may take the lock.
    if (time - freeSince > reservationTtl / 2) break;
    assert.equal(index, rank);
    freeSince = time;
  }
}

const woken = async () => new RedisStore(await connect());

describe('among processes that receive wake-ups', () => {
  for (const [kind, open] of Object.entries(kinds)) {
    test(`${kind} is served in its turn`, async () => {
      const stores = await Promise.all([open(), woken(), open(), woken()]);
      await assertInTurn(stores, kind, 2);
    });
  }

  const user = { username: 'listener', password: 'secret' };
  const listening: Record<string, () => Promise<LockStore>> = {
    'node-redis': async () => new RedisStore(await connect(user)),
    async ioredis() {
      const client = new Redis(server.url, user).on('error', () => {});
      after(() => client.disconnect());
      return new IoredisStore(client);
    },
  };
  for (const [client, open] of Object.entries(listening)) {
    test(`${client} is served in its turn after losing the right to subscribe`, async () => {
      await admin.aclSetUser('listener', ['on', '>secret', '~*', '&*', '+@all']);
      const stores = await Promise.all([open(), woken(), open(), woken()]);
      await using _watch = await stores[0].watch?.(client, () => {});
      await admin.aclSetUser('listener', ['-subscribe']);
      await admin.sendCommand(['CLIENT', 'KILL', 'TYPE', 'pubsub']);
      await assertInTurn(stores, client, 2);
    });
  }
});

const released = await loadLastRelease();

test('a pool is served in its turn among processes of the last release, which receive wake-ups', {
  skip: !released && whyNotReleased,
}, async () => {
  const old = released as Library;
  const stores = await Promise.all([
    new old.RedisStore(await connect()),
    kinds['a pool']?.() as Promise<LockStore>,
    new old.RedisStore(await connect()),
    woken(),
  ]);
  await assertInTurn(stores, 'released', 1, [old, { locked }, old]);
});

test('users without the rights to publish and subscribe are served in turn', async () => {
  const user = async () => new RedisStore(await connect({ username: 'dlock', password: 'secret' }));
  await assertInTurn(await Promise.all([user(), user(), user()]), 'silent', 3);
});

describe('dead processes that cannot receive wake-ups', () => {
  for (const [kind, open] of Object.entries({ 'a pool': kinds['a pool'], 'a client': woken })) {
    test(`${kind} behind eight of them in the queue gets the lock repeatedly`, async () => {
      const [dead, store] = [await kinds['a pool']?.(), await open?.()];
      assert.ok(dead && store);
      const lock = `dead before ${kind}`;
      await dead.acquire(lock, thief, 60_000);
      for (const digit of '12345678') {
        const attempt = await dead.acquire(lock, digit.repeat(32), 60_000, 2_000);
        assert.ok(!attempt.granted && attempt.placeFor);
      }
      await dead.release(lock, thief);
      for (let section = 0; section < 10; section++) {
        assert.ok((await locked(store, lock, () => {}, { wait: 30_000 })).ran);
      }
    });
  }
});
