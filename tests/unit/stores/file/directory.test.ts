/** How FileStore creates its directory. */
import assert from 'node:assert/strict';
import files, { mkdtemp, rm, stat, writeFile } from 'node:fs/promises';
import { syncBuiltinESMExports } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { tryAcquire } from '../../../../src/api/acquire.js';
import { FileStore } from '../../../../src/stores/file/index.js';
import { never } from '../../../support/scripted-store.js';

let root: string;
before(async () => {
  root = await mkdtemp(join(tmpdir(), 'dlock-directory-'));
});
after(() => rm(root, { recursive: true }));

test('creates missing parents, with access for the owner only', async () => {
  const lease = await tryAcquire(new FileStore(join(root, 'a', 'b', 'c')), 'import');
  assert.equal(await lease?.release(), true);
  for (const path of ['a', 'a/b', 'a/b/c']) {
    assert.equal((await stat(join(root, path))).mode & 0o777, 0o700, path);
  }
});

test('reports a parent that is a file', async () => {
  await writeFile(join(root, 'file'), '');
  const store = new FileStore(join(root, 'file', 'locks'));
  await assert.rejects(tryAcquire(store, 'import'), /ENOTDIR/);
});

test('reports at once that no directory can be created in the parent', async (t) => {
  const { mock } = t.mock.method(files, 'mkdir', (path: string, options: object) => {
    // What the system and Node.js do below the mount point of an automounter.
    if ('recursive' in options) return never;
    const code = path === root ? 'EEXIST' : 'ENOENT';
    return Promise.reject(Object.assign(new Error(`${code}: mkdir '${path}'`), { code }));
  });
  syncBuiltinESMExports();
  try {
    const store = new FileStore(join(root, 'automounted', 'locks'), { timeout: 1_000 });
    await assert.rejects(tryAcquire(store, 'import'), /ENOENT: mkdir '.*automounted'/);
  } finally {
    mock.restore();
    syncBuiltinESMExports();
  }
});
