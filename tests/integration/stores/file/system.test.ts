/** FileStore when the system fails: a full disk, no more file watches, and files that a power failure has destroyed. */
import assert from 'node:assert/strict';
import { readdir, rm, truncate } from 'node:fs/promises';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { pathToFileURL } from 'node:url';
import { FileStore } from 'dlock-js/file';
import { execa } from 'execa';
import { assertTaken, thief } from '../../../../src/testing/fixture.js';
import { temporaryDirectory } from '../../../support/servers/directories.js';
import { withWallClock } from '../../../support/wall-clock.js';
import { forkWorker, nextMessage } from '../../../support/workers.js';
import { assertEven, runAll, startTaker } from '../shared/turn-taker.js';

const directory = temporaryDirectory();
const minute = 60_000;

/**
 * Returns the options that start a process in namespaces of its own, after a command. Skips the test if the system does
 * not allow that.
 */
async function inNamespaces(t: TestContext, command: string) {
  const unshared = ['--user', '--map-root-user', '--mount', 'sh', '-c'];
  const { failed } = await execa('unshare', [...unshared, command], { reject: false });
  if (failed) return t.skip('this system does not allow a process to create namespaces');
  const execArgv = [...unshared, `${command}; exec "$@"`, 'sh', process.execPath];
  return { execPath: 'unshare', execArgv };
}

test('file: a process that cannot watch files takes turns with the others', async (t) => {
  const options = await inNamespaces(t, 'echo 0 > /proc/sys/user/max_inotify_instances');
  if (!options) return;
  const url = pathToFileURL(directory).href;
  const start = (options = {}) => startTaker('', url, 'watches', 20, 0, 1, options);
  const takers = await Promise.all([start(), start(), start(options)]);
  assertEven(await runAll(takers));
});

test('file: on a full disk, the holder keeps the lock while others wait, and can release it', async (t) => {
  const place = temporaryDirectory();
  const options = await inNamespaces(t, `mount -t tmpfs -o size=256k none '${place}'`);
  if (!options) return;
  const file = new URL('./workers/full-disk.ts', import.meta.url);
  const told = await nextMessage(forkWorker(file, [place], options));
  assert.deepEqual(told, { released: true, served: true });
});

for (const [what, lose] of Object.entries({ emptied: truncate, removed: rm })) {
  test(`file: if the record of several holders was ${what}, the lock is taken until the last one expires`, async () => {
    const store = new FileStore(directory);
    const [first, second] = ['1'.repeat(32), '2'.repeat(32)];
    await store.acquireShared(what, first, minute, 2);
    const last = await store.acquireShared(what, second, 3 * minute, 2);
    const path = join(directory, what);
    const [list = ''] = (await readdir(path)).filter((name) => name.startsWith('@'));
    await lose(join(path, list));
    await assertTaken(store, what);
    assert.equal(await store.extend(what, first, minute), false);
    await withWallClock(2 * minute, () => assertTaken(store, what));
    const next = await withWallClock(3 * minute + 1, () => store.acquire(what, thief, minute));
    assert.ok(last.granted && next.granted);
    assert.ok(Number(next.fence) > Number(last.fence));
  });
}
