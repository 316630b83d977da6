/** FileStore, its sweep and `--break`, if a lock changes between two of their calls to the file system. */
import assert from 'node:assert/strict';
import fs, { mkdir, readdir, writeFile } from 'node:fs/promises';
import { syncBuiltinESMExports } from 'node:module';
import { join } from 'node:path';
import { afterEach, beforeEach, mock, test } from 'node:test';
import { FileStore } from 'dlock-js/file';
import { brokenToken } from '../../../../src/base/token-format.js';
import { inspectFiles } from '../../../../src/stores/file/inspect.js';
import { parseState } from '../../../../src/stores/file/state.js';
import { sweep } from '../../../../src/stores/file/sweep.js';
import { holderOf } from '../../../../src/stores/shared/inspect.js';
import { assertTaken, thief } from '../../../../src/testing/fixture.js';
import { temporaryDirectory } from '../../../support/servers/directories.js';
import { day, withWallClock } from '../../../support/wall-clock.js';

const minute = 60_000;
const holder = 'a'.repeat(32);

let directory: string;
/** The directory of the lock `import`. */
let path: string;
let store: FileStore;
let other: FileStore;
/** How many calls a test still waits to intercept. */
let awaitedCalls: number;

beforeEach(async () => {
  awaitedCalls = 0;
  directory = temporaryDirectory();
  path = join(directory, 'import');
  const open = () => new FileStore(directory, { timeout: minute });
  [store, other] = [open(), open()];
  // The first grant starts a sweep. Its calls must not mix with those of a test.
  await store.acquire('first', holder, minute);
  await store.settled();
});
afterEach(() => {
  mock.restoreAll();
  syncBuiltinESMExports();
  assert.equal(awaitedCalls, 0, 'each call that the test has waited for was made');
});

/** Lets `instead` answer the next call for the lock's directory or a file in it. Resolves once that call is made. */
function intercept(
  operation: 'readdir' | 'writeFile',
  instead: (call: () => Promise<unknown>) => Promise<unknown>,
): Promise<void> {
  const real = fs[operation] as (...args: unknown[]) => Promise<unknown>;
  let isNext = true;
  awaitedCalls += 1;
  return new Promise((resolve) => {
    mock.method(fs, operation, (...args: unknown[]) => {
      if (!isNext || !`${args[0]}`.startsWith(path)) return real(...args);
      isNext = false;
      awaitedCalls -= 1;
      resolve();
      return instead(() => real(...args));
    });
    syncBuiltinESMExports();
  });
}

/** Runs `meanwhile` after the next listing of the lock's directory, before its caller gets the result. */
function afterListing(meanwhile: () => Promise<unknown>): void {
  void intercept('readdir', (call) => call().finally(meanwhile));
}

for (const [what, age] of Object.entries({ 'an unused': 2 * day, 'a recently used': 0 })) {
  test(`file: a sweep keeps the record of a holder that takes ${what} lock after the sweep has listed it`, async () => {
    await mkdir(path);
    await writeFile(join(path, `7,7,${Date.now() - age},`), '');
    let sweeping: Promise<void> | undefined;
    // The sweep lists the old state and the new record. It goes on once the new state names that record.
    void intercept('writeFile', async (write) => {
      await write();
      await new Promise<void>((listed) => {
        afterListing(() => {
          listed();
          return attempt;
        });
        sweeping = sweep(directory);
      });
    });
    const attempt = store.acquireShared('import', holder, minute, 2);
    assert.equal((await attempt).granted, true);
    await (sweeping ?? assert.fail('no record was written'));
    assert.equal(await store.extend('import', holder, minute), true);
  });
}

test('file: a process that has found an empty directory keeps the lock that another takes there', async () => {
  await mkdir(path);
  afterListing(() => other.acquire('import', thief, minute));
  assert.equal((await store.acquire('import', holder, minute)).granted, false);
  assert.equal(await other.release('import', thief), true);
});

const disturbances = {
  'another holder replaces the record after the listing': () =>
    afterListing(() => other.extend('import', thief, minute)),
  'a listing during a rename misses the state': () =>
    void intercept('readdir', async (list) =>
      ((await list()) as string[]).filter((file) => !parseState(file)),
    ),
};
for (const [what, disturb] of Object.entries(disturbances)) {
  test(`file: a holder of a shared lock keeps it if ${what}`, async () => {
    for (const token of [holder, thief]) await store.acquireShared('import', token, minute, 2);
    disturb();
    assert.equal(await store.extend('import', holder, minute), true);
  });
}

test('file: if a listing has an earlier state beside the current one, the current one counts', async () => {
  await store.acquire('import', thief, minute);
  await store.release('import', thief);
  const [free = ''] = await readdir(path);
  await store.acquire('import', holder, minute);
  void intercept('readdir', async (list) => [free, ...((await list()) as string[])]);
  assert.equal(await store.extend('import', holder, minute), true);
});

test('file: on a full disk, a change of a lock with two holders fails, and both keep it', async () => {
  for (const token of [holder, thief]) await store.acquireShared('import', token, minute, 2);
  const full = Object.assign(new Error('no space left on device'), { code: 'ENOSPC' });
  void intercept('writeFile', () => Promise.reject(full));
  await assert.rejects(store.extend('import', holder, minute), full);
  await assertTaken(store, 'import');
  for (const token of [holder, thief]) assert.equal(await store.release('import', token), true);
});

test('file: a release to an heir changes nothing if the lock has gone to another holder', async () => {
  await other.acquire('import', thief, minute);
  const before = await readdir(path);
  assert.equal(await store.release('import', holder, 'heir'), false);
  assert.deepEqual(await readdir(path), before);
});

/** What `--break` does with a holder that it has seen. MongoDB and DynamoDB run the same code. */
function takeFrom(token: string): Promise<boolean> {
  const seen = holderOf({ token, expiresIn: minute });
  return inspectFiles(directory).replace('import', seen, brokenToken);
}

const endings = {
  'has gone to another holder': async () => {
    await store.release('import', holder);
    await store.acquire('import', thief, minute);
  },
  'is only reserved for that holder': () => store.release('import', holder, holder),
  'has expired': () =>
    withWallClock(-2 * minute, () => store.releaseAfter('import', holder, minute)),
};
for (const [what, end] of Object.entries(endings)) {
  test(`file: --break changes nothing if the lock ${what}`, async () => {
    await store.acquire('import', holder, minute);
    await end();
    const before = await readdir(path);
    assert.equal(await takeFrom(holder), false);
    assert.deepEqual(await readdir(path), before);
  });
}

test('file: --break takes the lock from a holder that renews it meanwhile', async () => {
  await store.acquire('import', holder, minute);
  afterListing(() => store.extend('import', holder, 2 * minute));
  assert.equal(await takeFrom(holder), true);
  assert.equal(await store.extend('import', holder, minute), false);
});

test('file: after --break, the lock is still exclusive, and keeps a fence that is ahead of the clock', async () => {
  const first = await withWallClock(day, () => store.acquire('import', holder, minute));
  assert.ok(first.granted);
  assert.equal(await takeFrom(holder), true);
  assert.equal((await store.acquireShared('import', thief, minute, 2)).granted, false);
  await store.release('import', brokenToken);
  const next = await store.acquire('import', thief, minute);
  assert.deepEqual(next, { granted: true, fence: Number(first.fence) + 1 });
});
