/**
 * Two stores for the same lock: one with a key prefix in its client, the other with the same text in its own `prefix`.
 * Both use the same key for the lock, but different keys for its holders, its queue and its fence.
 */
import assert from 'node:assert/strict';
import { after, describe, test } from 'node:test';
import { acquire, type LockStore, tryAcquire } from 'dlock-js';
import { IoredisStore } from 'dlock-js/ioredis';
import { RedisStore } from 'dlock-js/redis';
import { Redis } from 'ioredis';
import { createClient } from 'redis';
import { startRedis } from '../../../support/servers.js';

const server = await startRedis();
const plain = await createClient({ url: server.url }).connect();
const prefixed = await createClient({ url: server.url, keyPrefix: 'tenant:' }).connect();
const ioredis = new Redis(server.url, { keyPrefix: 'tenant:' });
after(async () => {
  plain.destroy();
  prefixed.destroy();
  ioredis.disconnect();
  await server.stop();
});

const inside = () => new RedisStore(plain, { prefix: 'tenant:dlock:' });
const pairs: Record<string, readonly [LockStore, LockStore]> = {
  'keyPrefix of ioredis, then prefix': [new IoredisStore(ioredis), inside()],
  'keyPrefix of node-redis, then prefix': [new RedisStore(prefixed), inside()],
  'prefix, then keyPrefix of ioredis': [inside(), new IoredisStore(ioredis)],
};

for (const [name, [one, other]] of Object.entries(pairs)) {
  describe(name, () => {
    test('a shared lock is taken for the other store until it is released', async () => {
      const lock = `shared ${name}`;
      const readers = [
        await tryAcquire(one, lock, { limit: 2 }),
        await acquire(one, lock, { limit: 2 }),
      ];
      assert.equal(await tryAcquire(other, lock, { limit: 5 }), null);
      assert.equal(await tryAcquire(other, lock), null);
      // These callers get a place in the queue. Giving it up must not free the lock.
      for (const limit of [1, 5]) await assert.rejects(acquire(other, lock, { limit, wait: 100 }));
      assert.equal(await other.release(lock, 'f'.repeat(32)), false);
      assert.equal(await tryAcquire(other, lock), null);
      for (const reader of readers) {
        await reader?.extend();
        assert.equal(await reader?.release(), true);
      }
      assert.equal(await (await tryAcquire(other, lock))?.release(), true);
    });

    test('a waiting caller gets the lock once its holders have released it', async () => {
      const lock = `waiting ${name}`;
      const reader = await acquire(one, lock, { limit: 2 });
      const waiting = acquire(other, lock, { limit: 2 });
      await assert.rejects(acquire(other, lock, { wait: 50 }));
      await reader.release();
      assert.equal(await (await waiting).release(), true);
    });
  });
}

test('the same text as keyPrefix and as prefix names two different locks', async () => {
  await using one = await acquire(new RedisStore(prefixed), 'import');
  await using other = await acquire(new RedisStore(plain, { prefix: 'tenant:' }), 'import');
  assert.deepEqual(await plain.mGet(['tenant:dlock:import', 'tenant:import']), [
    one.token,
    other.token,
  ]);
});

test('3000 random requests by both stores: never more holders than the limit', async (t) => {
  const stores = pairs['keyPrefix of ioredis, then prefix'] as readonly [LockStore, LockStore];
  const lock = 'random';
  for (const store of stores) {
    const watching = await store.watch?.(lock, () => {});
    t.after(() => watching?.[Symbol.asyncDispose]());
  }
  const holders = new Map<string, { side: number; limit: number }>();
  const pick = <T>(items: readonly T[]) => items[Math.floor(Math.random() * items.length)] as T;
  let granted = 0;
  for (let request = 0; request < 3_000; request++) {
    const side = pick([0, 1]);
    const store = stores[side] as LockStore;
    const token = `${pick(['a', 'b', 'c', 'd'])}${side}`;
    const own = holders.get(token);
    const kind = pick(['acquire', 'acquire', 'extend', 'release']);
    if (kind === 'acquire') {
      const limit = own?.limit ?? pick([1, 2, 3]);
      const patience = pick([undefined, 2_000]);
      const attempt =
        limit === 1
          ? await store.acquire(lock, token, 60_000, patience)
          : await store.acquireShared?.(lock, token, 60_000, limit, patience);
      if (own) assert.equal(attempt?.granted, true, 'a holder is granted its lock again');
      if (own || !attempt?.granted) continue;
      granted += 1;
      const others = [...holders.values()];
      assert.ok(others.length < limit, `${others.length} hold it, the limit is ${limit}`);
      assert.ok(others.every((each) => each.side === side && each.limit > 1));
      holders.set(token, { side, limit });
    } else if (kind === 'extend') {
      assert.equal(await store.extend(lock, token, 60_000, own?.limit), own !== undefined);
    } else {
      assert.equal(await store.release(lock, token), own !== undefined);
      holders.delete(token);
    }
  }
  assert.ok(granted > 100, `${granted} grants`);
});
