/** FileStore with real processes that are stopped or killed between any two calls to the file system. */
import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { cp, readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { tryAcquire } from 'dlock-js';
import { FileStore } from 'dlock-js/file';
import { sweep } from '../../../../src/stores/file/sweep.js';
import { eventually } from '../../../../src/testing/fixture.js';
import { temporaryDirectory } from '../../../support/servers/directories.js';
import { day, withWallClock } from '../../../support/wall-clock.js';
import { killBefore, runToTheEnd, stopBefore } from './stepped-worker.js';

const root = temporaryDirectory();

const works = ['take', 'share', ...(process.env.DLOCK_ALL_CASES ? ['wait' as const] : [])] as const;
for (const work of works) {
  /** Copies of what each crash has left. */
  const leftovers: string[] = [];

  describe(`file: between any two calls to the file system, ${work}`, {
    concurrency: 2,
  }, async () => {
    const { calls } = await runToTheEnd(work, join(root, `count-${work}`));
    assert.ok(Number(calls) >= 10);
    for (let nth = 0; nth < Number(calls); nth++) {
      test(`after a crash before call ${nth}, the lock expires, and the next fence is larger`, async () => {
        const directory = join(root, `crash-${work}-${nth}`);
        await killBefore(nth, work, directory);
        if (existsSync(directory)) {
          await cp(directory, `${directory}-copy`, { recursive: true });
          leftovers.push(`${directory}-copy`);
        }
        const store = new FileStore(directory);
        const fences: number[] = [];
        for (let round = 0; round < 2; round++) {
          await eventually('the lock comes free', async () => {
            await using lease = await tryAcquire(store, 'import');
            if (lease) fences.push(Number(lease.fence));
            return lease !== null;
          });
        }
        assert.ok(Number(fences[1]) > Number(fences[0]));
      });

      test(`a process that stops before call ${nth}, until another one holds the lock, does not disturb it`, async () => {
        const directory = join(root, `stop-${work}-${nth}`);
        await using worker = await stopBefore(nth, work, directory);
        const store = new FileStore(directory);
        let lease = await tryAcquire(store, 'import');
        await eventually('the lock comes free', async () => {
          lease ??= await tryAcquire(store, 'import');
          return lease !== null;
        });
        const told = await worker.goOn();
        // A process deletes files after it has changed the lock, so its answer may be from before the stop.
        const isTidying = worker.before === 'rm';
        const knowsNothing = Object.values(told).every((answer) => answer === false);
        assert.ok(knowsNothing || isTidying, JSON.stringify(told));
        assert.equal(lease?.held, true);
        assert.equal(await lease?.release(), true);
      });
    }
  });

  // Not beside the tests above: the step of the clock would end their leases.
  test(`file: a sweep leaves nothing of any crash, ${work}`, async () => {
    assert.ok(leftovers.length > 0);
    for (const directory of leftovers) {
      await withWallClock(2 * day, () => sweep(directory));
      assert.deepEqual(await readdir(directory), [], directory);
    }
  });
}
