/** FileStore on a real file system, with several processes. */
import assert from 'node:assert/strict';
import { chown, mkdir, mkdtemp, readdir, rm, stat, symlink, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { pathToFileURL } from 'node:url';
import { StoreError, tryAcquire } from 'dlock-js';
import { FileStore } from 'dlock-js/file';
import { eventually } from '../../../../src/testing/fixture.js';
import { testStore } from '../../../../src/testing/index.js';
import { countTogether } from '../../../support/many-processes.js';
import { randomNames } from '../../../support/random-names.js';
import { withWallClock } from '../../../support/wall-clock.js';

const root = await mkdtemp(join(tmpdir(), 'dlock-file-'));
// A store may still create files in the background during the removal.
after(() => rm(root, { recursive: true, maxRetries: 10 }));

testStore({
  name: 'FileStore',
  queue: true,
  sharing: true,
  persistent: true,
  create() {
    const open = () => new FileStore(join(root, 'conformance'), { timeout: 60_000 });
    return {
      store: open(),
      other: open(),
      others: Array.from({ length: 18 }, open),
      restart: open,
    };
  },
});

test('file: 4 processes increment a counter 200 times, without a lost update, and with growing fences', async () => {
  await countTogether(pathToFileURL(join(root, 'counter')).href, 4, 50);
});

test('file: 500 random names are 500 different locks, all inside the directory', async () => {
  const directory = join(root, 'names', 'inner');
  const store = new FileStore(directory, { timeout: 60_000, ttl: 600_000 });
  const names = randomNames(500);
  const leases = await Promise.all(names.map((name) => tryAcquire(store, name)));
  assert.ok(leases.every((lease) => lease !== null));
  assert.equal((await readdir(directory)).length, 500);
  assert.deepEqual(await readdir(join(root, 'names')), ['inner']);
  assert.ok((await Promise.all(leases.map((lease) => lease?.release()))).every(Boolean));
});

test('file: the directory is only accessible to its owner', async () => {
  const directory = join(root, 'deep', 'down');
  await using lease = await tryAcquire(new FileStore(directory), 'import');
  assert.ok(lease);
  assert.equal((await stat(directory)).mode & 0o777, 0o700);
  assert.equal((await stat(join(directory, 'import'))).mode & 0o777, 0o700);
});

test('file: a symbolic link in the place of the directory is rejected', async () => {
  const link = join(root, 'link');
  await mkdir(join(root, 'elsewhere'));
  await symlink(join(root, 'elsewhere'), link);
  await assert.rejects(tryAcquire(new FileStore(link), 'import'), (error: Error) => {
    assert.ok(error instanceof StoreError);
    assert.match(error.message, /not a link/);
    return true;
  });
});

test('file: a directory of another user is rejected', async () => {
  const foreign = join(root, 'foreign');
  await mkdir(foreign);
  // Only root can give a directory to another user. Others use a directory of root.
  const isRoot = process.getuid?.() === 0;
  if (isRoot) await chown(foreign, 12_345, 12_345);
  const store = new FileStore(isRoot ? foreign : '/');
  await assert.rejects(
    tryAcquire(store, 'import'),
    isRoot ? /belongs to user 12345/ : /belongs to user 0,/,
  );
});

test('file: after the directory was deleted, the lock can be taken, and its fence still grows', async () => {
  const directory = join(root, 'vanishing');
  const store = new FileStore(directory);
  const before = await store.acquire('import', 'a', 60_000);
  await rm(directory, { recursive: true });
  const after = await store.acquire('import', 'b', 60_000);
  assert.ok(before.granted && after.granted);
  assert.ok(Number(after.fence) > Number(before.fence), `${after.fence} after ${before.fence}`);
});

test('file: setting the clock back does not decrease the fence', async () => {
  const store = new FileStore(join(root, 'clock'));
  const fences: (number | undefined)[] = [];
  for (const ahead of [3_600_000, 0, -3_600_000]) {
    await withWallClock(ahead, async () => {
      const attempt = await store.acquire('import', `a${ahead}`, 60_000);
      assert.ok(attempt.granted);
      fences.push(attempt.fence);
      assert.equal(await store.release('import', `a${ahead}`), true);
    });
  }
  const [first = 0] = fences;
  assert.deepEqual(fences, [first, first + 1, first + 2]);
});

test('file: a clock beyond the largest exact fence is an error, and damages no lock', async () => {
  const store = new FileStore(join(root, 'future'));
  const aheadOf2255 = Date.UTC(2256, 0) - Date.now();
  await withWallClock(aheadOf2255, () =>
    assert.rejects(store.acquire('import', 'a', 60_000), RangeError),
  );
  assert.ok((await store.acquire('import', 'a', 60_000)).granted);
});

test('file: a watch continues with a directory that replaces a deleted one', async () => {
  const directory = join(root, 'watched');
  const store = new FileStore(directory);
  await store.acquire('import', 'a', 60_000);
  let wakes = 0;
  await using _watch = await store.watch('import', () => {
    wakes += 1;
  });
  await rm(directory, { recursive: true, maxRetries: 10 });
  await eventually('the removal wakes', async () => wakes > 0);
  let noticed = 0;
  await eventually('releases are noticed', async () => {
    const before = wakes;
    await store.acquire('import', 'b', 60_000);
    await store.release('import', 'b');
    await sleep(20);
    if (wakes > before) noticed += 1;
    return noticed >= 3;
  });
});

test('file: an empty directory of a lock, as an interrupted cleanup leaves it, is a free lock', async () => {
  const directory = join(root, 'empty');
  const store = new FileStore(directory);
  const empty = () => mkdir(join(directory, 'import'), { recursive: true });
  await empty();
  assert.equal(await store.extend('import', 'a', 60_000), false);
  await empty();
  assert.equal(await store.release('import', 'a'), false);
  await empty();
  await using lease = await tryAcquire(store, 'import');
  assert.ok(lease);
});

test('file: a file in the place of the directory is an error, not "held"', async () => {
  const store = new FileStore(join(root, 'file'));
  await writeFile(join(root, 'file'), '');
  await assert.rejects(tryAcquire(store, 'import'), StoreError);
});

test('file: a ttl with a fraction of a millisecond gives a lease like any other', async () => {
  const store = new FileStore(join(root, 'fraction'));
  assert.equal((await store.acquire('import', 'a', 60_000.5)).granted, true);
  assert.equal(await store.extend('import', 'a', 60_000.5), true);
  assert.equal(await store.release('import', 'a'), true);
});

test('file: a token that would not fit into the name of a state is rejected', async () => {
  const store = new FileStore(join(root, 'tokens'));
  for (const token of ['@1-record', 'a,b', 'a/b']) {
    await assert.rejects(store.acquire('import', token, 60_000), TypeError, token);
  }
});

test('file: invalid arguments are rejected', () => {
  assert.throws(() => new FileStore(''), TypeError);
  assert.throws(() => new FileStore(undefined as never), TypeError);
});
