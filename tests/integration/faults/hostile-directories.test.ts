/** A FileStore with foreign files, links, invalid numbers and thousands of entries in its directory. */
import assert from 'node:assert/strict';
import { mkdir, mkdtemp, readdir, rm, symlink, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, describe, test } from 'node:test';
import { LeaseLostError, StoreError, tryAcquire } from 'dlock-js';
import { FileStore } from 'dlock-js/file';
import * as fc from 'fast-check';
import { checkCases } from '../../support/properties.js';

const root = await mkdtemp(join(tmpdir(), 'dlock-hostile-'));
// Releases after a failed request are still repeated in the background.
after(() => rm(root, { recursive: true, maxRetries: 10 }));

let count = 0;

/** A directory in which the lock `import` has these files, and a store that uses it. */
async function storeAmong(files: string[]) {
  count += 1;
  const directory = join(root, `${count}`);
  const lock = join(directory, 'import');
  await mkdir(lock, { recursive: true });
  for (const file of files) await writeFile(join(lock, file), '');
  return { directory, lock, store: new FileStore(directory, { timeout: 30_000 }) };
}

const numbers = fc.tuple(fc.nat(), fc.nat(), fc.nat());
const wrongNumber = fc.constantFrom(
  '',
  '00',
  '-1',
  '1e9',
  '0x10',
  '1.5',
  'NaN',
  ' 1',
  '1,1',
  '9'.repeat(60),
);
const foreignName = fc
  .oneof(
    fc.string({ minLength: 1, maxLength: 60 }).filter((name) => !/^\d+,/.test(name)),
    fc
      .tuple(numbers, fc.nat(2), wrongNumber)
      .map(([fields, index, wrong]) => `${fields.map(String).with(index, wrong).join()},`),
    fc.constantFrom('.nfs0001', '.DS_Store', '1,1,1', ',,,', '1,1,1,a,b'),
  )
  .filter((name) => !/[/\0]/.test(name) && name !== '.' && name !== '..');
const directories = fc.record({
  foreign: fc.array(foreignName, { minLength: 1, maxLength: 5 }),
  state: fc.option(fc.record({ generation: fc.nat(), fence: fc.nat(), isHeld: fc.boolean() }), {
    freq: 20,
  }),
});

describe('file: foreign entries in the directory', () => {
  test('in the directory of a lock: only the valid state counts, and there are never two holders', () =>
    checkCases(
      directories,
      { granted: 0.2, refused: 0.2 },
      async ({ foreign, state }) => {
        const end = state?.isHeld ? Date.now() + 3_600_000 : 0;
        const valid = state ? [`${state.generation},${state.fence},${end},${'a'.repeat(32)}`] : [];
        const { store } = await storeAmong([...valid, ...foreign]);
        const first = await tryAcquire(store, 'import', { ttl: 60_000 }).catch(assertStoreError);
        const second = await tryAcquire(store, 'import', { ttl: 60_000 }).catch(assertStoreError);
        assert.ok(!first || !second, 'two leases are held at once');
        if (state?.isHeld) assert.equal(first, null);
        else if (state) assert.ok(Number(first?.fence) > state.fence);
        if (!first) return first === null ? 'refused' : 'failed';
        await first.extend();
        assert.equal(await first.release(), true);
        const next = await tryAcquire(store, 'import');
        assert.ok(next, 'the lock was released');
        assert.ok(Number(next.fence) > Number(first.fence));
        await next.release();
        return 'granted';
      },
      220,
    ));

  for (const odd of ['01,1,0,', `1,1,0${'0'.repeat(20)},`, `${2 ** 53 + 2},1,0,`]) {
    test(`a state named ${odd}, in a way that the library never writes, is ignored, and the store soon gives up`, async () => {
      const { store } = await storeAmong([odd]);
      await assert.rejects(store.acquire('import', 'a'.repeat(32), 60_000), /holds no state/);
    });
  }

  test('thousands of entries beside the locks, and in the directory of one', async () => {
    const rubbish = Array.from({ length: 1_000 }, (_, index) => `rubbish ${index}`);
    const { directory, store } = await storeAmong(['1,1,0,', ...rubbish]);
    for (const file of rubbish) await writeFile(join(directory, file), '');
    await using lease = await tryAcquire(store, 'import');
    assert.ok(lease);
    assert.equal(await tryAcquire(store, 'import'), null);
    assert.equal(await lease.release(), true);
  });

  test('a file or a broken link in the place of a lock is an error, and is not changed', async () => {
    const { directory, store } = await storeAmong([]);
    await writeFile(join(directory, 'file'), 'data');
    await symlink(join(root, 'nowhere'), join(directory, 'dangling'));
    await assert.rejects(tryAcquire(store, 'file'), StoreError);
    await assert.rejects(tryAcquire(store, 'dangling'), StoreError);
    const left = await readdir(directory);
    assert.deepEqual(left.sort(), ['dangling', 'file', 'import'], 'nothing half-made is left');
  });

  test('a directory or a link in the place of a state counts as a state, since only its name matters', async () => {
    const { lock, store } = await storeAmong([]);
    await symlink(root, join(lock, '7,7,0,'));
    const lease = await tryAcquire(store, 'import');
    assert.ok(Number(lease?.fence) > 7);
    assert.equal(await lease?.release(), true);
  });

  test('if the directory is emptied under a held lease, the loss is reported, and the next caller gets the lock', async () => {
    const { directory, store } = await storeAmong(['1,1,0,']);
    const lease = await tryAcquire(store, 'import', { ttl: 60_000 });
    assert.ok(lease);
    await rm(directory, { recursive: true });
    await assert.rejects(lease.extend(), LeaseLostError);
    assert.equal(lease.signal.aborted, true);
    const next = await tryAcquire(store, 'import');
    assert.ok(next);
    assert.equal(await lease.release(), false);
    assert.equal(await next.release(), true);
  });
});

function assertStoreError(error: unknown): undefined {
  assert.ok(error instanceof StoreError, `${error}`);
}
