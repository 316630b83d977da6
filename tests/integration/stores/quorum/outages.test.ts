/** QuorumStore while its servers do not answer, are killed, or restart without their data. */
import assert from 'node:assert/strict';
import { readdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { after, describe, test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { type LockStore, tryAcquire } from 'dlock-js';
import { FileStore } from 'dlock-js/file';
import { MemcacheStore } from 'dlock-js/memcache';
import { QuorumStore } from 'dlock-js/quorum';
import { RedisStore } from 'dlock-js/redis';
import { MemcacheClient } from 'memcache-client';
import { findLock } from '../../../../src/stores/file/snapshot.js';
import { States } from '../../../../src/stores/file/state-directory.js';
import { eventually } from '../../../../src/testing/fixture.js';
import { temporaryDirectory } from '../../../support/servers/directories.js';
import { startMemcached, startRedis } from '../../../support/servers.js';
import { assertUnavailable, connect, cycle, startServers } from './servers.js';

const { servers, raw, members, nothingIsLeft } = await startServers();

describe('quorum: servers that do not answer', async () => {
  const [one, two] = [await members(5), await members(5)];
  const patient = new QuorumStore(one, { timeout: 120_000 });
  const other = new QuorumStore(two, { timeout: 120_000 });
  const hasty = new QuorumStore(one, { timeout: 500 });

  test('with frozen servers: a lease if a majority answers, otherwise an error', async () => {
    for (const set of [0b00001, 0b00011, 0b11000, 0b01010, 0b00111, 0b11110, 0b11111]) {
      const frozen = servers.filter((_, index) => set & (1 << index));
      await Promise.all(frozen.map((server) => server.freeze()));
      try {
        if (frozen.length <= 2) {
          await cycle(patient, other, `frozen ${set}`);
        } else {
          await assertUnavailable(hasty, `frozen ${set}`);
        }
      } finally {
        await Promise.all(frozen.map((server) => server.thaw()));
      }
    }
    await nothingIsLeft();
  });

  test('servers are killed one after the other, and restarted', async () => {
    const [a, b, c] = servers;
    assert.ok(a && b && c);
    await a.kill();
    await cycle(patient, other, 'one is dead');
    await b.kill();
    await cycle(patient, other, 'two are dead');
    await c.freeze();
    await assertUnavailable(hasty, 'two are dead, one is frozen');
    await c.kill();
    await assertUnavailable(hasty, 'three are dead');
    await c.restart();
    await cycle(patient, other, 'two are dead again');
    await a.restart();
    await b.restart();
    await nothingIsLeft();
  });

  test('a lease survives the loss of a minority, and is lost with the majority', async () => {
    const [a, , , d, e] = servers;
    assert.ok(a && d && e);
    await d.kill();
    // The dead server may get this attempt after its restart. Its vote then lasts for this ttl.
    await using lease = await tryAcquire(patient, 'kept', { ttl: 6_000 });
    assert.ok(lease);
    await eventually('all four have voted', async () => {
      const votes = await Promise.all([0, 1, 2, 4].map((index) => raw[index]?.get('dlock:kept')));
      return votes.every(Boolean);
    });
    await e.freeze();
    const { signal } = lease;
    await lease.extend();
    await a.kill();
    await eventually('it is lost', () => signal.aborted);
    assert.ok(
      Number(await raw[1]?.pTTL('dlock:kept')) > 0,
      'the holder knew before the lock expired on the servers',
    );
    await Promise.all([a.restart(), d.restart(), e.thaw()]);
    await nothingIsLeft();
  });
});

describe('quorum: members that restart empty, one after the other', () => {
  /** A member that can be killed, and loses its data. */
  interface Mortal {
    readonly store: LockStore;
    kill(): Promise<unknown>;
    restart(): Promise<unknown>;
    /** Whether the member holds the lock for `token`. */
    holds(token: string): Promise<boolean>;
  }

  /** Restarts each member twice. The lease survives, and nobody else gets the lock in the meantime. */
  async function roll(mortals: Mortal[]): Promise<void> {
    const stores = mortals.map(({ store }) => store);
    const terms = { ttl: 60_000 };
    await using lease = await tryAcquire(
      new QuorumStore(stores, { timeout: 30_000 }),
      'rolling',
      terms,
    );
    assert.ok(lease);
    const { token } = lease;
    const holds = (mortal: Mortal) => mortal.holds(token).catch(() => false);
    const votes = async () => (await Promise.all(mortals.map(holds))).filter(Boolean).length;

    let isOver = false;
    let refusals = 0;
    const compete = async () => {
      for (; !isOver; await delay(50)) {
        const other = await tryAcquire(new QuorumStore(stores), 'rolling', terms).catch(() => {});
        if (other === null) refusals += 1;
        await other?.release();
        assert.ok(!other, 'nobody else gets the lock');
      }
    };
    const competing = compete();
    competing.catch(() => {});

    try {
      for (const mortal of [...mortals, ...mortals]) {
        await eventually('all members hold the lock', () =>
          lease.extend().then(async () => (await votes()) === mortals.length),
        );
        await mortal.kill();
        await lease.extend();
        await mortal.restart();
        await eventually(`${mortal.store.constructor.name} holds the lock again`, () =>
          lease.extend().then(() => holds(mortal)),
        );
        assert.equal(lease.held, true);
      }
    } finally {
      isOver = true;
    }
    await competing;
    assert.ok(refusals > 0);
    assert.equal(await lease.release(), true);
    await eventually('no member holds the lock', async () => (await votes()) === 0);
  }

  async function redisServer(): Promise<Mortal> {
    const server = await startRedis();
    after(() => server.stop());
    const client = await connect(server.url);
    const holds = async (token: string) => (await client.get('dlock:rolling')) === token;
    return { ...server, holds, store: new RedisStore(client) };
  }

  test('Redis, Memcached and a directory: the lease is never lost', {
    timeout: 180_000,
  }, async () => {
    const memcached = await startMemcached();
    after(() => memcached.stop());
    const memcache = new MemcacheClient({ server: memcached.address });
    after(() => memcache.shutdown());
    const directory = temporaryDirectory();
    await roll([
      await redisServer(),
      {
        ...memcached,
        store: new MemcacheStore(memcache),
        async holds(token) {
          return (await memcache.get('dlock:rolling'))?.value === token;
        },
      },
      {
        store: new FileStore(directory),
        async kill() {
          for (const name of await readdir(directory)) {
            await rm(join(directory, name), { recursive: true, force: true, maxRetries: 5 });
          }
        },
        async restart() {},
        async holds(token) {
          return (await findLock(new States(directory), 'rolling')).lock.holders.has(token);
        },
      },
    ]);
  });
});
