/** `checkStore` on stores that need no server: custom ones, wrappers, memory and files. */
import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import files from 'node:fs/promises';
import { syncBuiltinESMExports } from 'node:module';
import { homedir } from 'node:os';
import { join, relative } from 'node:path';
import { describe, test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { type Attempt, type LockStore, StoreError, settled } from 'dlock-js';
import { checkStore } from 'dlock-js/check';
import { FileStore } from 'dlock-js/file';
import { MemoryStore } from 'dlock-js/memory';
import { openStore } from 'dlock-js/open';
import { assertFinds } from '../../integration/check/findings.js';
import { cut, deferred, ScriptedStore } from '../../support/scripted-store.js';

const custom = { 'settings-unread': /custom store/ };
const inMemory = { 'one-process': /this process/ };

/** A custom store that keeps its locks in memory, with these changes. */
function customStore(changes: Partial<LockStore> = {}, memory = new MemoryStore()): LockStore {
  return {
    acquire: (...request) => memory.acquire(...request),
    extend: (name, token, ttl) => memory.extend(name, token, ttl),
    release: (...request) => memory.release(...request),
    ...changes,
  };
}

describe('a custom store', () => {
  test('that works has only unknown settings', async () => {
    await assertFinds(customStore(), custom);
  });

  test('grants every attempt', async () => {
    await assertFinds(new ScriptedStore(), { ...custom, 'two-holders': /second holder/ });
  });

  for (const [changes, message] of [
    [{ acquire: async () => ({ granted: false }) }, /nobody held/],
    [{ extend: async () => false }, /to extend/],
    [{ release: async () => false }, /to release/],
    [{ release: async () => true }, /after its release/],
  ] as const) {
    test(`refuses ${message.source}`, async () => {
      await assertFinds(customStore(changes), { ...custom, 'locks-fail': message });
    });
  }

  test('fails once, as in a restart', async () => {
    const answers = [false];
    const store = customStore({ extend: async () => answers.pop() ?? true });
    await assertFinds(store, { ...custom, unsteady: /locks-fail/ });
  });

  test('is so slow that the trial lock expires', async () => {
    const memory = new MemoryStore();
    const acquire: LockStore['acquire'] = (...request) =>
      memory.acquire(...request).finally(() => delay(20));
    const store = customStore({ acquire, maxTtl: 10 }, memory);
    await assertFinds(store, { ...custom, 'trial-too-slow': /proves nothing/ });
  });

  test('has times that do not fit', async () => {
    const tooLong = customStore({ ttl: 6_000, timeout: 5_000 });
    await assertFinds(tooLong, { ...custom, timeout: /more than a third/ });
    const memory = new MemoryStore();
    const late = <T>(answer: Promise<T>) => answer.finally(() => delay(110));
    const distant: LockStore = {
      ttl: 1_200,
      timeout: 400,
      acquire: (...request) => late(memory.acquire(...request)),
      extend: (name, token, ttl) => late(memory.extend(name, token, ttl)),
      release: (...request) => late(memory.release(...request)),
    };
    await assertFinds(distant, { ...custom, timeout: /fastest answer/ });
  });

  test('that fails is an outage, and what it may have granted is released', async () => {
    const store = new ScriptedStore();
    store.answers.acquire = [cut];
    await assert.rejects(checkStore(store), (error) => {
      return error instanceof StoreError && error.cause === cut;
    });
    const [attempt, release] = store.requests;
    assert.deepEqual([release?.operation, release?.token], ['release', attempt?.token]);
  });
});

describe('a wrapper', () => {
  test('that is a Proxy is read, and gets the trial', async () => {
    await using opened = await openStore('memory:');
    const proxy = new Proxy(opened, {
      get(target, key) {
        const value = key === 'extend' ? async () => false : Reflect.get(target, key);
        return typeof value === 'function' ? value.bind(target) : value;
      },
    });
    await assertFinds(proxy, { ...inMemory, 'locks-fail': /to extend/ });
  });

  test('that inherits from a store is read, too', async () => {
    const store = Object.assign(Object.create(new MemoryStore()), customStore());
    await assertFinds(Object.assign(store, { watch: undefined }), inMemory);
  });

  test('that has a function for every property counts as a custom store', async () => {
    const store = Object.assign(customStore(), { dlockInternals: async () => {} });
    await assertFinds(store as never, custom);
  });
});

describe('a directory', () => {
  async function directoryIn(parent: string) {
    const path = await files.mkdtemp(join(parent, 'dlock-check-'));
    return { path, [Symbol.asyncDispose]: () => files.rm(path, { recursive: true }) };
  }

  test('as the manual describes it has no finding', async () => {
    await using directory = await directoryIn(homedir());
    await assertFinds(new FileStore(directory.path), {});
  });

  test('is temporary, relative and missing, and stays missing', async () => {
    await using directory = await directoryIn('/tmp');
    const path = join(directory.path, 'locks');
    await assertFinds(new FileStore(relative('.', path)), {
      'not-created': /no directory/,
      'temporary-directory': /cleans it/,
      'relative-directory': /absolute path/,
    });
    assert.equal(existsSync(path), false);
  });

  test('is a symbolic link', async () => {
    await using directory = await directoryIn(homedir());
    const link = join(directory.path, 'locks');
    await files.symlink(directory.path, link);
    await assertFinds(new FileStore(link), { 'locks-fail': /not a link/ });
  });

  // A test cannot mount NFS, so this replaces what the system says.
  const skip = process.platform !== 'linux' && 'it needs Linux';
  test('is on NFS', { skip }, async (t) => {
    await using directory = await directoryIn(homedir());
    const { mock } = t.mock.method(files, 'statfs', async () => ({ type: 0x6969 }));
    syncBuiltinESMExports();
    t.after(() => {
      mock.restore();
      syncBuiltinESMExports();
    });
    await assertFinds(new FileStore(directory.path), { 'network-file-system': /NFS/ });
  });
});

test('a store in memory serves one process', async () => {
  await assertFinds(new MemoryStore(), inMemory);
  await assertFinds('memory:', inMemory);
});

test('a closed store is an outage', async () => {
  const store = await openStore('memory:');
  await store.close();
  await assert.rejects(checkStore(store), { name: 'StoreError', message: /closed/ });
});

test('simultaneous calls share a check, and a signal ends only its own call', async () => {
  const answer = deferred<boolean>();
  const store = customStore({ extend: () => answer.promise });
  const abort = new AbortController();
  const aborted = checkStore(store, { signal: abort.signal });
  const others = Promise.all([checkStore(store), checkStore(store)]);
  abort.abort(cut);
  await assert.rejects(aborted, cut);
  answer.resolve(true);
  const [first, second] = await others;
  assert.equal(first, second);
  assert.notEqual(await checkStore(store), first);
});

test('a check that nobody waits for only releases its lock, which `settled` awaits', async () => {
  const store = new ScriptedStore();
  const [attempt, abort] = [deferred<Attempt>(), new AbortController()];
  store.answers.acquire = [
    () => {
      abort.abort(cut);
      return attempt.promise;
    },
  ];
  await assert.rejects(checkStore(store, { signal: abort.signal }), cut);
  setImmediate(() => attempt.resolve({ granted: true }));
  await settled(store);
  const operations = store.requests.map(({ operation }) => operation);
  assert.deepEqual(operations, ['acquire', 'release']);
});

test('invalid arguments fail before any request', async () => {
  const store = new ScriptedStore();
  await assert.rejects(checkStore('redis://host' as never), /must be a LockStore/);
  await assert.rejects(checkStore(store, { wait: 1 } as never), /Unknown option "wait"/);
  await assert.rejects(checkStore(store, { signal: 1 } as never), /must be an AbortSignal/);
  await assert.rejects(checkStore(store, { signal: AbortSignal.abort(cut) }), cut);
  assert.deepEqual(store.requests, []);
});
