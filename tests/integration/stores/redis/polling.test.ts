/**
 * Redis clients that cannot receive wake-ups. A process with such a client polls, but has a place in the queue like all
 * others, and so gets the same share of the lock.
 */
import assert from 'node:assert/strict';
import { after, describe, test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { type LockStore, locked } from 'dlock-js';
import { IoredisStore } from 'dlock-js/ioredis';
import { RedisStore } from 'dlock-js/redis';
import { GlideStore } from 'dlock-js/valkey-glide';
import { Redis } from 'ioredis';
import { createClient, createClientPool } from 'redis';
import { thief } from '../../../../src/testing/fixture.js';
import { openGlide } from '../../../support/glide.js';
import { loadReleased, type Version, whyNotReleased } from '../../../support/released.js';
import { documentedRights } from '../../../support/rights.js';
import { startRedis } from '../../../support/servers.js';

const server = await startRedis();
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
    storeWith(() => createClient({ url: 'redis://127.0.0.1:1' })),
  async 'a user who may not subscribe'() {
    await admin.aclSetUser('deaf', ['on', '>secret', '~*', '&*', '+@all', '-subscribe']);
    return new RedisStore(await connect({ username: 'deaf', password: 'secret' }));
  },
  async 'GLIDE without a listener'() {
    const client = await openGlide(server.url, {});
    after(() => client.close());
    return new GlideStore(client);
  },
};

/**
 * Lets all stores take the lock again and again, a hundred times in total.
 *
 * @param versions which version of the library uses the store with the same index. Default: the current one.
 * @returns how often each store got the lock.
 */
async function takeTurns(
  stores: readonly LockStore[],
  name: string,
  versions: readonly Pick<Version, 'locked'>[] = [],
): Promise<number[]> {
  const sections = stores.map(() => 0);
  const total = () => sections.reduce((sum, each) => sum + each);
  const loop = async (store: LockStore, index: number) => {
    const take = versions[index]?.locked ?? locked;
    while (total() < 100) {
      await take(store, name, () => delay(10), { wait: Infinity });
      sections[index] = Number(sections[index]) + 1;
    }
  };
  await Promise.all(stores.map(loop));
  return sections;
}

/** Each gets at least two thirds of a fair share. The first few turns are not in order yet. */
function assertEven(sections: readonly number[]): void {
  const mean = sections.reduce((sum, each) => sum + each) / sections.length;
  assert.ok(Math.min(...sections) >= (mean * 2) / 3, `${sections}`);
}

const woken = async () => new RedisStore(await connect());

describe('among processes that receive wake-ups', () => {
  for (const [kind, open] of Object.entries(kinds)) {
    test(`${kind} gets the same share`, async () => {
      const stores = await Promise.all([open(), woken(), open(), woken()]);
      assertEven(await takeTurns(stores, kind));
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
    test(`${client} soon gets the same share again after losing the right to subscribe`, async () => {
      await admin.aclSetUser('listener', ['on', '>secret', '~*', '&*', '+@all']);
      const stores = await Promise.all([open(), woken(), open(), woken()]);
      assertEven(await takeTurns(stores, client));
      await admin.aclSetUser('listener', ['-subscribe']);
      await admin.sendCommand(['CLIENT', 'KILL', 'TYPE', 'pubsub']);
      // A process may miss a wake-up now. It asks by itself within three seconds.
      const sections = stores.map((store) => locked(store, client, () => {}, { wait: Infinity }));
      await Promise.all(sections);
      assertEven(await takeTurns(stores, client));
    });
  }
});

const released = await loadReleased();

test('a pool gets the same share as processes of the released version, which receive wake-ups', {
  skip: !released && whyNotReleased,
}, async () => {
  const old = released as Version;
  const stores = await Promise.all([
    new old.RedisStore(await connect()),
    kinds['a pool']?.() as Promise<LockStore>,
    new old.RedisStore(await connect()),
    woken(),
  ]);
  assertEven(await takeTurns(stores, 'released', [old, { locked }, old]));
});

test('users without the rights to publish and subscribe get equal shares', async () => {
  const user = async () => new RedisStore(await connect({ username: 'dlock', password: 'secret' }));
  assertEven(await takeTurns(await Promise.all([user(), user(), user()]), 'silent'));
});

describe('dead processes that cannot receive wake-ups', () => {
  for (const [kind, open] of Object.entries({ 'a pool': kinds['a pool'], 'a client': woken })) {
    test(`${kind} behind eight of them in the queue gets the lock after a few seconds, then repeatedly`, async () => {
      const [dead, store] = [await kinds['a pool']?.(), await open?.()];
      assert.ok(dead && store);
      const lock = `dead before ${kind}`;
      await dead.acquire(lock, thief, 60_000);
      for (const digit of '12345678') {
        const attempt = await dead.acquire(lock, digit.repeat(32), 60_000, 2_000);
        assert.ok(!attempt.granted && attempt.ahead === Number(digit) - 1);
      }
      const start = performance.now();
      await dead.release(lock, thief);
      for (let section = 0; section < 10; section++) {
        await locked(store, lock, () => {}, { wait: Infinity });
      }
      const waited = performance.now() - start;
      assert.ok(waited < 8_000, `${waited} ms`);
    });
  }
});
