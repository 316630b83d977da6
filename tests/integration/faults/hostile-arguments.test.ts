/**
 * Random arguments: an invalid one is a TypeError or RangeError before any request, and every valid name is a lock of
 * its own. DLOCK_FUZZ_RUNS sets the number of runs of each kind.
 */
import assert from 'node:assert/strict';
import { readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import {
  acquire,
  acquireAll,
  adopt,
  DlockError,
  type LockStore,
  locked,
  once,
  tryAcquire,
} from 'dlock-js';
import { FileStore } from 'dlock-js/file';
import { IoredisStore } from 'dlock-js/ioredis';
import { MemcacheStore } from 'dlock-js/memcache';
import { MemoryStore } from 'dlock-js/memory';
import { QuorumStore } from 'dlock-js/quorum';
import { RedisStore } from 'dlock-js/redis';
import fc from 'fast-check';
import { MemcacheClient } from 'memcache-client';
import { createClient } from 'redis';
import { altered, thief } from '../../../src/testing/fixture.js';
import { checkCases, optional, seededRuns } from '../../support/properties.js';
import { temporaryDirectory } from '../../support/servers/directories.js';
import { singleServers } from './proxied-clients.js';

const runs = seededRuns(200);

/** A store that counts its requests, and grants all of them. */
function countingStore(options: object = {}) {
  const memory: LockStore = new MemoryStore();
  const asked = { requests: 0 };
  const store = altered(memory, {
    acquire: (...request) => {
      asked.requests += 1;
      return memory.acquire(...request);
    },
    extend: (...request) => {
      asked.requests += 1;
      return memory.extend(...request);
    },
    ...options,
  });
  return { store, asked };
}

/** Asserts a TypeError or RangeError of the library, with the value that it received. */
function assertRefusal(error: unknown): asserts error is Error {
  assert.ok(error instanceof TypeError || error instanceof RangeError, `${error}`);
  assert.match(error.message, /, not |^Unknown option |^Store \d+ of a quorum /);
}

/** Asserts that the call was rejected before any request, or got the lock. A very short ttl may have passed by then. */
async function assertRefusedOrGranted(
  attempt: () => Promise<unknown>,
  asked: { requests: number },
): Promise<void> {
  const before = asked.requests;
  try {
    const outcome = await attempt();
    if (outcome && typeof outcome === 'object' && 'release' in outcome) {
      await (outcome as { release(): Promise<boolean> }).release();
    }
  } catch (error) {
    if (asked.requests > before && error instanceof DlockError) return;
    assertRefusal(error);
    assert.equal(asked.requests, before, 'no request is sent');
  }
}

/** Passes the options to each function that takes a lock. Resolves to whether all of them have sent a request. */
async function allAccept(options: object): Promise<boolean> {
  const calls: ((store: LockStore) => Promise<unknown>)[] = [
    (store) => tryAcquire(store, 'a', options),
    (store) => acquire(store, 'a', options),
    (store) => locked(store, 'a', () => {}, options),
    (store) => acquireAll(store, ['a', 'b'], options),
    (store) => once(store, 'a', 'period', () => {}, options),
  ];
  let haveSent = true;
  for (const call of calls) {
    const { store, asked } = countingStore();
    await assertRefusedOrGranted(() => call(store), asked);
    haveSent &&= asked.requests > 0;
  }
  return haveSent;
}

const anything = fc.anything({ withBigInt: true, withDate: true, withNullPrototype: true });
const time = fc.oneof(
  fc.integer(),
  fc.double(),
  fc.constantFrom('1000', null, -0, 2 ** 53),
  anything,
);

describe('random arguments', () => {
  test('names', async () => {
    const { store, asked } = countingStore();
    const property = fc.asyncProperty(anything, async (name) => {
      await assertRefusedOrGranted(() => tryAcquire(store, name as string), asked);
      await assertRefusedOrGranted(() => locked(store, name as string, () => {}), asked);
      await assertRefusedOrGranted(() => acquireAll(store, name as string[]), asked);
      await assertRefusedOrGranted(() => acquireAll(store, ['a', name as string]), asked);
    });
    await fc.assert(property, runs);
  });

  test('valid options, of which one is replaced by any value', () => {
    const valid = fc.record(
      {
        ttl: fc.constantFrom(60_000, '5m'),
        renew: fc.boolean(),
        minHold: fc.nat(10),
        maxHold: fc.constantFrom('1h', Infinity),
      },
      { requiredKeys: [] },
    );
    const option = fc.constantFrom(
      'ttl',
      'renew',
      'minHold',
      'maxHold',
      'wait',
      'signal',
      'retain',
    );
    const cases = fc.tuple(valid, optional(fc.tuple(option, time)));
    return checkCases(cases, { sent: 0.25, refused: 0.15 }, async ([options, damage]) => {
      const isAccepted = await allAccept({
        ...options,
        ...(damage && { [damage[0]]: damage[1] }),
      });
      assert.ok(damage || isAccepted, 'valid options are accepted');
      return isAccepted ? 'sent' : 'refused';
    });
  });

  test('options of any type', async () => {
    const property = fc.asyncProperty(anything, async (given) => {
      await allAccept(given as object);
    });
    await fc.assert(property, runs);
  });

  test('stores, their times, and bodies', async () => {
    const property = fc.asyncProperty(anything, time, time, async (store, ttl, timeout) => {
      await assertRefusedOrGranted(() => tryAcquire(store as LockStore, 'a'), { requests: 0 });
      const odd = countingStore({ ttl, timeout });
      await assertRefusedOrGranted(() => tryAcquire(odd.store, 'a'), odd.asked);
      const { store: sound, asked } = countingStore();
      await assertRefusedOrGranted(() => locked(sound, 'a', store as () => void), asked);
      await assertRefusedOrGranted(() => once(sound, 'a', store as string, () => {}), asked);
    });
    await fc.assert(property, runs);
  });

  test('tickets of any type', async () => {
    const { store, asked } = countingStore();
    const property = fc.asyncProperty(anything, async (ticket) => {
      assertRefusal(await adopt(store, ticket as never).catch((error) => error));
      assert.equal(asked.requests, 0);
    });
    await fc.assert(property, runs);
  });

  test('arguments of extend and release', async () => {
    const property = fc.asyncProperty(time, async (given) => {
      // A ttl of a few milliseconds may have passed before the answer arrives.
      fc.pre(!Number.isInteger(given) || Number(given) <= 0 || Number(given) > 60_000);
      const { store } = countingStore();
      const lease = await tryAcquire(store, 'a');
      assert.ok(lease);
      await lease.extend(given as number).catch(assertRefusal);
      assert.equal(lease.held, true);
      await lease.release({ after: given as number }).catch(assertRefusal);
      await lease.release();
    });
    await fc.assert(property, runs);
  });

  test('clients and options of stores', () => {
    const [redis, memcache] = [
      createClient({ socket: { port: 1 } }),
      new MemcacheClient({ server: '127.0.0.1:1' }),
    ];
    const options = fc.oneof(
      anything,
      fc.record({ prefix: anything, ttl: time, timeout: time }, { requiredKeys: [] }),
    );
    const property = fc.property(options, anything, (given, other) => {
      for (const create of [
        () => new RedisStore(redis, given as object),
        () => new MemcacheStore(memcache, given as object),
        () => new MemoryStore(given as object),
        () => new FileStore('locks', given as object),
        () => new QuorumStore([new MemoryStore()], given as object),
        () => new FileStore(other as string),
        () => new RedisStore(other as never),
        () => new IoredisStore(other as never),
        () => new MemcacheStore(other as never),
        () => new QuorumStore(other as never),
      ]) {
        try {
          create();
        } catch (error) {
          assertRefusal(error);
        }
      }
    });
    fc.assert(property, runs);
  });

  test('direct requests to a store', async () => {
    const store = new MemoryStore();
    const property = fc.asyncProperty(anything, anything, async (token, ttl) => {
      fc.pre(typeof token !== 'string' || token === '' || typeof ttl !== 'number' || !(ttl >= 0));
      for (const operation of ['acquire', 'extend'] as const) {
        await assert.rejects(store[operation]('a', token as string, ttl as number), TypeError);
      }
    });
    await fc.assert(property, runs);
  });
});

/** All characters, names that are nearly equal, and parts of protocols and paths. */
const anyName = fc
  .oneof(
    fc.string({ unit: 'binary', minLength: 1 }),
    fc.string({
      unit: fc.constantFrom('\0', '\r\n', ' ', '{', '}', '/', '.', '%', 'a', 'A', '\u0301'),
    }),
    fc.string({ unit: 'binary', minLength: 200, maxLength: 300 }),
  )
  .filter((name) => name !== '' && name.isWellFormed());
const several = { minLength: 2, maxLength: 20 };
/** The names that reach a store: those of callers, and those of the library, which begin with NUL. */
const names = fc.uniqueArray(anyName, several);
const callersNames = fc.uniqueArray(
  anyName.filter((name) => !name.startsWith('\0')),
  several,
);

const holder = 'a'.repeat(32);

describe('names can be any text', () => {
  async function assertDistinct(store: LockStore): Promise<void> {
    const numRuns = Math.ceil(runs.numRuns / 40);
    const callers = fc.asyncProperty(callersNames, async (all) => {
      const leases = await Promise.all(all.map((name) => tryAcquire(store, name, { ttl: 60_000 })));
      assert.ok(leases.every((lease) => lease !== null));
      for (const name of all) assert.equal(await tryAcquire(store, name), null);
      for (const lease of leases) assert.equal(await lease?.release(), true);
    });
    await fc.assert(callers, { ...runs, numRuns, endOnFailure: true });
    const granted = async (all: string[], token: string) => {
      const answers = await Promise.all(all.map((name) => store.acquire(name, token, 60_000)));
      return answers.filter((answer) => answer.granted).length;
    };
    const directly = fc.asyncProperty(names, async (all) => {
      assert.equal(await granted(all, holder), all.length);
      assert.equal(await granted(all, thief), 0);
      for (const name of all) assert.equal(await store.release(name, holder), true);
    });
    await fc.assert(directly, { ...runs, numRuns, endOnFailure: true });
  }

  for (const { name, startServer, open } of singleServers) {
    test(`${name}: different names are different locks`, async () => {
      await using server = await startServer();
      await using mine = await open([server.port], { timeout: 60_000 });
      await assertDistinct(mine.store);
    });
  }

  test('file: different names are different locks, all inside the directory', async () => {
    const root = temporaryDirectory();
    await assertDistinct(new FileStore(join(root, 'inner'), { timeout: 60_000 }));
    assert.deepEqual(await readdir(root), ['inner']);
  });
});
