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
  type Lease,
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
import * as fc from 'fast-check';
import { MemcacheClient } from 'memcache-client';
import { createClient } from 'redis';
import { altered, thief } from '../../../src/testing/fixture.js';
import { anyText, anyToken, checkCases, seededRuns } from '../../support/properties.js';
import { temporaryDirectory } from '../../support/servers/directories.js';
import { singleServers } from './proxied-clients.js';

const runs = seededRuns(200);

/** A store that counts its requests, and grants all of them. */
function countingStore() {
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
  });
  return { store, asked };
}

/** Asserts a TypeError or RangeError of the library, with the value that it received. */
function assertRefusal(error: unknown): asserts error is Error {
  assert.ok(error instanceof TypeError || error instanceof RangeError, `${error}`);
  assert.match(
    error.message,
    /, not |must not begin with NUL, as |^Unknown option |^Store \d+ of /,
  );
}

type Outcome = 'accepted' | 'refused';
type Call = (store: LockStore) => unknown;

/** Makes the call with a new store. Asserts that a refusal comes before any request. */
async function outcomeOf(call: Call): Promise<Outcome> {
  const { store, asked } = countingStore();
  try {
    const result = await call(store);
    await Object(result)[Symbol.asyncDispose]?.();
    return 'accepted';
  } catch (error) {
    assertRefusal(error);
    assert.equal(asked.requests, 0, 'no request is sent');
    return 'refused';
  }
}

/** Asserts that each call accepts the valid values and refuses the invalid ones. Both kinds are equally frequent. */
function checkArgument(
  { valid, invalid }: Record<'valid' | 'invalid', fc.Arbitrary<unknown>>,
  callsWith: (value: never) => Call[],
): Promise<void> {
  const cases = fc.oneof(
    fc.tuple(valid, fc.constant<Outcome>('accepted')),
    fc.tuple(invalid, fc.constant<Outcome>('refused')),
  );
  return checkCases(cases, { accepted: 0.25, refused: 0.25 }, async ([value, expected]) => {
    for (const call of callsWith(value as never)) {
      assert.equal(await outcomeOf(call), expected, `${call}`);
    }
    return expected;
  });
}

/** The calls of each function that takes a lock. */
function callsOf(name: string, options?: object): Call[] {
  return [
    (store) => tryAcquire(store, name, options),
    (store) => acquire(store, name, options),
    (store) => locked(store, name, () => {}, options),
    (store) => acquireAll(store, ['other lock', name], options),
    (store) => once(store, name, '2026-11-24T05', () => {}, options),
  ];
}

const anything = fc.anything({ withBigInt: true, withDate: true, withNullPrototype: true });
const noText = anything.filter((value) => typeof value !== 'string');
const noObject = anything.filter((value) => value !== undefined && Object(value) !== value);
const texts = {
  valid: anyText.filter((text) => !text.startsWith('\0')),
  invalid: fc.oneof(
    noText,
    fc.constant(''),
    anyText.map((text) => `${text}\ud800`),
  ),
};
const times = {
  valid: fc.integer({ min: 60_000, max: 2 ** 31 - 1 }),
  invalid: fc.oneof(
    fc.integer({ max: -1 }),
    fc.nat().map((ms) => ms + 0.5),
    fc.integer({ min: 1 }).map(String),
    anyText.map((text) => `${text}?`),
    fc.constantFrom(Number.NaN, 2 ** 53),
    noText.filter((value) => value !== undefined && value !== null && typeof value !== 'number'),
  ),
};
const validOptions = fc.record(
  {
    ttl: fc.constantFrom(60_000, '5m'),
    renew: fc.boolean(),
    minHold: fc.nat(10),
    maxHold: fc.constantFrom('1h', Infinity),
  },
  { requiredKeys: [] },
);

/** Valid options, in which one of these options has an invalid value. */
function damaged(valid: fc.Arbitrary<object>, invalid: Record<string, fc.Arbitrary<unknown>>) {
  const damages = Object.entries(invalid).map(([option, values]) =>
    fc.record({ [option]: values }),
  );
  return fc.tuple(valid, fc.oneof(...damages)).map(([options, one]) => ({ ...options, ...one }));
}

describe('random arguments', () => {
  test('names', () => {
    const reserved = anyText.map((text) => `\0${text}`);
    return checkArgument({ ...texts, invalid: fc.oneof(texts.invalid, reserved) }, callsOf);
  });

  test('lists of names', () => {
    const valid = fc.uniqueArray(texts.valid, { minLength: 1, maxLength: 4 });
    const invalid = anything.filter((value) => !Array.isArray(value));
    return checkArgument({ valid, invalid }, (names) => [(store) => acquireAll(store, names)]);
  });

  test('periods', () =>
    checkArgument(texts, (period) => [
      (store) => once(store, 'a', period, () => {}, { retain: '1d' }),
    ]));

  test('bodies', () =>
    checkArgument({ valid: fc.func(fc.nat()), invalid: anything }, (body) => [
      (store) => locked(store, 'a', body),
      (store) => once(store, 'a', '2026-11-24T05', body),
    ]));

  test('options', () => {
    const invalid = damaged(validOptions, {
      ttl: times.invalid,
      minHold: times.invalid,
      maxHold: times.invalid,
      retain: times.invalid,
      wait: fc.constantFrom(-1, Number.NaN, '1000', true),
      renew: anything.filter((value) => value !== undefined && typeof value !== 'boolean'),
      signal: anything.filter((value) => value !== undefined),
      unknown: fc.nat(),
    });
    return checkArgument({ valid: validOptions, invalid: fc.oneof(invalid, noObject) }, (options) =>
      callsOf('a', options),
    );
  });

  test('stores', () => {
    const valid = fc.constant(undefined).map(() => new MemoryStore());
    return checkArgument({ valid, invalid: anything }, (store) =>
      callsOf('a').map((call) => () => call(store)),
    );
  });

  test("a custom store's times", () =>
    checkArgument(times, (time) => [
      (store) => tryAcquire(altered(store, { ttl: time }), 'a'),
      (store) => tryAcquire(altered(store, { timeout: time }), 'a'),
    ]));

  test('tickets of any type', () => {
    const valid = fc.record({ name: texts.valid, token: anyToken, ttl: times.valid });
    return checkArgument({ valid, invalid: anything }, (ticket) => [
      (store) => adopt(store, ticket),
    ]);
  });

  test('arguments of extend and release', () => {
    const withLease = (use: (lease: Lease) => Promise<unknown>) => async () => {
      await using lease = await acquire(new MemoryStore(), 'a');
      await use(lease).catch((error) => {
        assert.equal(lease.held, true, 'a refusal leaves the lease held');
        throw error;
      });
    };
    return checkArgument(times, (time) => [
      withLease((lease) => lease.extend(time)),
      withLease((lease) => lease.release({ after: time })),
    ]);
  });

  const redis = createClient({ socket: { port: 1 } });
  const memcache = new MemcacheClient({ server: '127.0.0.1:1' });

  test('options of stores', () => {
    const time = fc.integer({ min: 1, max: 86_400_000 });
    const owner = fc.oneof(fc.boolean(), fc.string({ maxLength: 100 }));
    const valid = fc.record({ ttl: time, timeout: time, owner }, { requiredKeys: [] });
    const invalid = damaged(valid, {
      ttl: times.invalid,
      timeout: times.invalid,
      owner: fc.oneof(fc.nat(), fc.string({ minLength: 101 })),
      prefix: noText.filter((value) => value !== undefined),
    });
    return checkArgument({ valid, invalid: fc.oneof(invalid, noObject) }, (options) => [
      () => new RedisStore(redis, options),
      () => new MemcacheStore(memcache, options),
      () => new MemoryStore(options),
      () => new FileStore('locks', options),
      () => new QuorumStore([new MemoryStore()], options),
    ]);
  });

  test('a value that is no client, directory or list of stores is refused', () => {
    const property = fc.property(noText, async (value) => {
      for (const Store of [FileStore, RedisStore, IoredisStore, MemcacheStore, QuorumStore]) {
        assert.equal(await outcomeOf(() => new Store(value as never)), 'refused', Store.name);
      }
    });
    return fc.assert(property, runs);
  });

  test('direct requests to a store', async () => {
    const store = new MemoryStore();
    const property = fc.property(anything, anything, async (token, ttl) => {
      fc.pre(typeof token !== 'string' || token === '' || typeof ttl !== 'number' || !(ttl >= 0));
      for (const operation of ['acquire', 'extend'] as const) {
        await assert.rejects(store[operation]('a', token as string, ttl as number), TypeError);
      }
    });
    await fc.assert(property, runs);
  });
});

/** All characters, and parts of protocols and paths. */
const anyName = fc
  .oneof(
    fc.string({ unit: 'binary', minLength: 1 }),
    fc.string({
      unit: fc.constantFrom('\0', '\r\n', ' ', '{', '}', '/', '.', '%', 'a', 'A', '\u0301'),
    }),
    fc.string({ unit: 'binary', minLength: 200, maxLength: 300 }),
  )
  .filter((name) => name !== '' && name.isWellFormed());

/** Lists of different names. Each name comes with others that a store would confuse with it if it cut or folded names. */
function listsOf(name: fc.Arbitrary<string>) {
  const similarTo = (each: string) => [each, `${each} `, each.toUpperCase(), each.normalize('NFD')];
  const lists = fc.array(name, { minLength: 2, maxLength: 10 });
  return lists.map((list) => [...new Set(list.flatMap(similarTo))]);
}

/** The names that reach a store: those of callers, and those of the library, which begin with NUL. */
const names = listsOf(anyName);
const callersNames = listsOf(anyName.filter((name) => !name.startsWith('\0')));

const holder = 'a'.repeat(32);

describe('names can be any text', () => {
  async function assertDistinct(store: LockStore): Promise<void> {
    const numRuns = Math.ceil(runs.numRuns / 40);
    const callers = fc.property(callersNames, async (all) => {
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
    const directly = fc.property(names, async (all) => {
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
