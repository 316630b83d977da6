/** The sweep of a FileStore: what it deletes, what it keeps, and what happens if processes use the locks meanwhile. */
import assert from 'node:assert/strict';
import { mkdir, mkdtemp, readdir, rm, symlink, utimes, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, describe, test } from 'node:test';
import { FileStore } from 'dlock-js/file';
import { useClock } from '../../../../src/base/time/clock.js';
import { newAsideName } from '../../../../src/stores/file/state.js';
import { sweep } from '../../../../src/stores/file/sweep.js';
import { eventually } from '../../../../src/testing/fixture.js';
import { FakeClock } from '../../../support/fake-clock.js';
import { day, withWallClock } from '../../../support/wall-clock.js';
import { ended, startWorker } from '../../../support/workers.js';
import { killBefore, runToTheEnd, stopBefore } from './stepped-worker.js';

const root = await mkdtemp(join(tmpdir(), 'dlock-sweep-'));
// The pauses of a sweep do not keep the process alive. This does while a test waits for a sweep.
const alive = setInterval(() => {}, 60_000);
after(async () => {
  clearInterval(alive);
  await rm(root, { recursive: true });
});

const later = (directory: string, ms: number) => withWallClock(ms, () => sweep(directory));
const minute = 60_000;

/** A directory with everything that a sweep deletes: a lock, one that was being prepared, and the rest of one. */
async function oldDirectory(title: string): Promise<string> {
  const directory = join(root, title);
  const leftover = join(directory, 'leftover');
  for (const path of [join(directory, 'import'), join(directory, newAsideName())]) {
    await mkdir(path, { recursive: true, mode: 0o700 });
    await writeFile(join(path, '7,7,1000,'), '');
  }
  await mkdir(leftover, { mode: 0o700 });
  await utimes(leftover, 1, 1);
  return directory;
}

/** A directory without any lock. */
async function newDirectory(title: string): Promise<string> {
  const directory = join(root, title);
  await mkdir(directory, { mode: 0o700 });
  return directory;
}

test('sweep: deletes a lock that has been free for a day, and its next fence is larger nevertheless', async () => {
  const directory = join(root, 'day');
  const store = new FileStore(directory);
  const first = await store.acquire('import', 'a', minute);
  assert.equal(await store.release('import', 'a'), true);
  await later(directory, day - minute);
  assert.deepEqual(await readdir(directory), ['import']);
  await later(directory, day + minute);
  assert.deepEqual(await readdir(directory), []);
  const next = await withWallClock(minute, () => store.acquire('import', 'b', minute));
  assert.ok(first.granted && next.granted);
  assert.ok(Number(next.fence) > Number(first.fence), `${next.fence} after ${first.fence}`);
});

test('sweep: deletes a lock a day after its holder has expired, not before', async () => {
  const directory = join(root, 'lapsed');
  const store = new FileStore(directory);
  await store.acquire('import', 'a', 3 * day);
  await later(directory, 4 * day - minute);
  assert.equal((await store.acquire('import', 'b', minute)).granted, false);
  await later(directory, 4 * day + minute);
  assert.deepEqual(await readdir(directory), []);
});

test('sweep: deletes a shared lock with its record a day after the last holder has expired', async () => {
  const directory = join(root, 'shared');
  const store = new FileStore(directory);
  await store.acquireShared('import', 'a', minute, 2);
  await store.acquireShared('import', 'b', 2 * day, 2);
  await later(directory, 2 * day);
  const holding = () => withWallClock(day, () => store.extend('import', 'b', 2 * day));
  assert.equal(await holding(), true, 'the sweep kept its record');
  await later(directory, 4 * day + minute);
  assert.deepEqual(await readdir(directory), []);
});

test('sweep: deletes only the files that crashed processes have left in a lock that is in use', async () => {
  const directory = join(root, 'leftovers');
  const lock = join(directory, 'import');
  const store = new FileStore(directory);
  await store.acquireShared('import', 'a', minute, 2);
  for (const left of ['@1-left', '~left', '~rung']) await writeFile(join(lock, left), '');
  await utimes(join(lock, '~left'), 1, 1);
  await sweep(directory);
  const files = await readdir(lock);
  assert.equal(files.filter((file) => file.startsWith('@')).length, 1);
  assert.ok(!files.includes('@1-left'));
  assert.deepEqual(
    files.filter((file) => file.startsWith('~')),
    ['~rung'],
  );
  assert.equal(await store.extend('import', 'a', minute), true);
});

test('sweep: a directory with only a record and a wake file is a free lock', async () => {
  const directory = join(root, 'leftovers alone');
  const store = new FileStore(directory);
  for (const sweeps of [false, true]) {
    const lock = join(directory, 'import');
    await mkdir(lock, { recursive: true, mode: 0o700 });
    await writeFile(join(lock, '@7-left'), '{}');
    await writeFile(join(lock, '~left'), '');
    if (sweeps) await later(directory, 2 * day);
    assert.equal((await store.acquire('import', 'a', minute)).granted, true);
    await rm(lock, { recursive: true });
  }
});

test('sweep: keeps a lock whose fence is ahead of the clock until the clock is a day beyond it', async () => {
  const directory = join(root, 'ahead');
  const store = new FileStore(directory);
  await withWallClock(30 * day, () => store.acquire('import', 'a', minute));
  await store.release('import', 'a');
  await later(directory, 2 * day);
  assert.deepEqual(await readdir(directory), ['import']);
  await later(directory, 31 * day + 2 * minute);
  assert.deepEqual(await readdir(directory), []);
});

test('sweep: deletes old locks, prepared directories and empty ones', async () => {
  const directory = await oldDirectory('old');
  await sweep(directory);
  assert.deepEqual(await readdir(directory), []);
});

test('sweep: keeps everything that is not exactly a lock, and follows no links', async () => {
  const directory = join(root, 'mixed');
  const elsewhere = join(root, 'elsewhere');
  const state = '7,7,1000,';
  for (const path of ['own', 'Import', '.git', 'two', 'data', 'nested', 'young']) {
    await mkdir(join(directory, path), { recursive: true, mode: path === 'young' ? 0o700 : 0o755 });
  }
  await utimes(join(directory, 'own'), 1, 1);
  await mkdir(join(elsewhere, 'import'), { recursive: true });
  for (const file of ['Import', '.git', 'two', '../elsewhere/import']) {
    await writeFile(join(directory, file, state), '');
  }
  await writeFile(join(directory, 'two', 'notes'), 'notes');
  await writeFile(join(directory, 'data', 'notes'), 'notes');
  await mkdir(join(directory, 'nested', state));
  await writeFile(join(directory, 'file'), 'data');
  await writeFile(join(directory, state), '');
  await symlink(join(elsewhere, 'import'), join(directory, 'link'));
  const listing = async () => {
    const files = [directory, elsewhere].map((each) => readdir(each, { recursive: true }));
    return (await Promise.all(files)).map((each) => each.sort());
  };
  const before = await listing();
  await sweep(directory);
  assert.deepEqual(await listing(), before);
});

test('sweep: twenty at the same time delete all old locks without an error', async () => {
  const directory = join(root, 'many');
  for (let index = 0; index < 100; index++) {
    await mkdir(join(directory, `lock-${index}`), { recursive: true });
    await writeFile(join(directory, `lock-${index}`, `${index},1,1000,`), '');
  }
  await Promise.all(Array.from({ length: 20 }, () => sweep(directory)));
  assert.deepEqual(await readdir(directory), []);
});

test('sweep: starts in the background when a lock is taken, and does not keep the process alive', async () => {
  const directory = join(root, 'background');
  const count = 1_000;
  for (let index = 0; index < count; index++) {
    await mkdir(join(directory, `lock-${index}`), { recursive: true });
    await writeFile(join(directory, `lock-${index}`, '7,7,1000,'), '');
  }
  const taker = new URL('./workers/file-taker.ts', import.meta.url);
  assert.equal(await ended(startWorker(taker, directory)), 0);
  const left = (await readdir(directory)).length;
  assert.ok(left < count, 'the sweep has started');
  assert.ok(left > 1, 'the process did not wait for it');
});

test('sweep: stops after a thousand locks, unless it finds unused ones', async () => {
  const directory = join(root, 'young');
  for (let index = 0; index < 1_500; index++) {
    await mkdir(join(directory, `lock-${index}`), { recursive: true });
    await writeFile(join(directory, `lock-${index}`, `7,7,${Date.now()},`), '');
  }
  let pauses = 0;
  await sweep(directory, () => pauses++);
  assert.equal(pauses, Math.floor(1_000 / 64));
  await later(directory, 2 * day);
  assert.deepEqual(await readdir(directory), []);
});

test('sweep: processes that end after one batch delete all unused locks in time, among many in use', async () => {
  const directory = join(root, 'short-lived');
  const inUse = 150;
  for (let index = 0; index < 200; index++) {
    const end = index % 4 === 0 ? 1_000 : Date.now();
    await mkdir(join(directory, `lock-${index}`), { recursive: true });
    await writeFile(join(directory, `lock-${index}`, `7,7,${end},`), '');
  }
  const exit = () => assert.fail('the process ends');
  // In a fixed order, each batch would soon check the same locks in use. In a random one, the chance that a hundred
  // batches miss a lock is below 1e-14.
  for (let batches = 0; (await readdir(directory)).length > inUse; batches++) {
    assert.ok(batches < 100, 'a hundred batches have left unused locks');
    await assert.rejects(sweep(directory, exit), /the process ends/);
  }
});

test('sweep: settled waits for the first batch, and for no other', async (t) => {
  const directory = join(root, 'settled');
  for (let index = 0; index < 100; index++) {
    await mkdir(join(directory, `lock-${index}`), { recursive: true });
    await writeFile(join(directory, `lock-${index}`, '7,7,1000,'), '');
  }
  // Neither the time limit nor the pause can end.
  new FakeClock().install();
  t.after(() => useClock());
  const store = new FileStore(directory);
  await store.acquire('lock-0', 'a', 60_000);
  await store.settled();
  // The batch of 63 may include the lock that is held.
  assert.ok([37, 38].includes((await readdir(directory)).length));
});

test('sweep: a waiting process is woken if its wake file is deleted, and can take the lock', async () => {
  const directory = join(root, 'watched');
  const store = new FileStore(directory);
  await store.acquire('import', 'a', minute);
  let wakes = 0;
  await using _watch = await store.watch('import', () => {
    wakes += 1;
  });
  // As after a machine was suspended for days: the holder has expired, and no process has asked yet.
  await later(directory, 2 * day);
  await eventually('the sweep wakes the process', async () => wakes > 0);
  const woken = wakes;
  assert.ok((await store.acquire('import', 'b', minute)).granted);
  await eventually('the new directory is watched', async () => wakes > woken);
});

const counted = {
  sweep: await runToTheEnd('sweep', await oldDirectory('count swept')),
  take: await runToTheEnd('take', await oldDirectory('count taken')),
  make: await runToTheEnd('take', await newDirectory('count made')),
};
const sweepCalls = Number(counted.sweep.calls);
const callsToTake = Number(counted.take.callsToAcquire);
const callsToMake = Number(counted.make.callsToAcquire);

test('sweep: the processes below make enough calls to the file system', () => {
  assert.ok(sweepCalls >= 10 && callsToTake >= 3 && callsToMake >= 8);
});

for (let nth = 0; nth < sweepCalls; nth++) {
  test(`a sweep killed before call ${nth} of ${sweepCalls} leaves nothing that the next one cannot delete`, async () => {
    const directory = await oldDirectory(`killed-${nth}`);
    await killBefore(nth, 'sweep', directory);
    const store = new FileStore(directory);
    await later(directory, day + minute);
    assert.deepEqual(await readdir(directory), []);
    const attempt = await store.acquire('import', 'a', minute);
    assert.ok(attempt.granted && Number(attempt.fence) > 7);
  });

  test(`a sweep stopped before call ${nth} of ${sweepCalls} does not delete a lock taken meanwhile`, async () => {
    const directory = await oldDirectory(`stopped-${nth}`);
    await using worker = await stopBefore(nth, 'sweep', directory);
    const store = new FileStore(directory);
    // A shared lock has a record beside its state, and the sweep must keep both.
    assert.ok((await store.acquireShared('import', 'a', minute, 2)).granted);
    await worker.goOn();
    assert.equal((await store.acquire('import', 'b', minute)).granted, false);
    assert.equal(await store.release('import', 'a'), true);
    assert.deepEqual(await readdir(directory), ['import']);
  });
}

describe('sweep between any two calls of a process that takes the lock', () => {
  const lives = [
    { title: 'an old lock', calls: callsToTake, open: oldDirectory },
    { title: 'a new lock', calls: callsToMake, open: newDirectory },
  ];
  for (const { title, calls, open } of lives) {
    for (let nth = 0; nth < calls; nth++) {
      test(`${title}, swept before call ${nth} of ${calls}: the process gets the lock`, async () => {
        const directory = await open(`${title}-alone-${nth}`);
        await using worker = await stopBefore(nth, 'take', directory, `${minute}`);
        await later(directory, day + minute);
        assert.deepEqual(await worker.goOn(), { acquired: true, extended: true, released: true });
        await later(directory, 2 * day);
        assert.deepEqual(await readdir(directory), []);
      });

      test(`${title}, swept and taken by another process before call ${nth} of ${calls}: the other keeps it`, async () => {
        const directory = await open(`${title}-taken-${nth}`);
        await using worker = await stopBefore(nth, 'take', directory, `${minute}`);
        const store = new FileStore(directory);
        await later(directory, day + minute);
        assert.ok((await store.acquire('import', 'b', minute)).granted);
        const told = await worker.goOn();
        assert.deepEqual(told, { acquired: false, extended: false, released: false });
        assert.equal(await store.release('import', 'b'), true);
      });
    }
  }
});
