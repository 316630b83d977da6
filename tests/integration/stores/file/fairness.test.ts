/** The queue of a FileStore, with real processes: exclusive and shared locks. */
import assert from 'node:assert/strict';
import { readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { pathToFileURL } from 'node:url';
import { FileStore } from 'dlock-js/file';
import { readLock } from '../../../../src/stores/file/record.js';
import { States } from '../../../../src/stores/file/state-directory.js';
import { thief } from '../../../../src/testing/fixture.js';
import { temporaryDirectory } from '../../../support/servers/directories.js';
import { testInTurn } from '../shared/fairness-cases.js';
import { assertEven, assertWithinLimits, takeTurns } from '../shared/turn-taker.js';

const directory = temporaryDirectory();
const url = pathToFileURL(directory).href;
const store = new FileStore(directory);
const states = new States(directory);

describe('file: queue', { concurrency: 3 }, () => {
  const waiting = async (name: string): Promise<number> => {
    const found = await states.read(name);
    const lock = found && (await readLock(states.pathOf(name), found.state));
    return lock?.queue.size ?? 0;
  };

  testInTurn(() => ({ store, url, waiting }));

  test('six processes take turns evenly, and leave at most one file each', async () => {
    assertEven(await takeTurns(url, 'turns', [1, 1, 1, 1, 1, 1]));
    assert.ok((await readdir(join(directory, 'turns'))).length <= 1 + 6);
    // The processes ended while they watched the lock. The next release deletes their files.
    assert.equal((await store.acquire('turns', thief, 60_000)).granted, true);
    assert.equal(await store.release('turns', thief), true);
    assert.equal((await readdir(join(directory, 'turns'))).length, 1);
  });

  test('callers with limits of 1, 2, 3 and Infinity: no limit is exceeded, and all get the lock', async () => {
    const limits = [1, 2, 3, Infinity, 2, Infinity];
    assertWithinLimits(await takeTurns(url, 'mixed', limits), limits);
  });
});
