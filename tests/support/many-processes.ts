/** Tests mutual exclusion between processes on any store. */
import assert from 'node:assert/strict';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { temporaryDirectory } from './servers/directories.js';
import { ended, startWorker } from './workers.js';

/** Several processes increment one counter under a lock. Fails on a lost update, or if a fence does not grow. */
export async function countTogether(url: string, processes: number, rounds: number): Promise<void> {
  const directory = temporaryDirectory();
  await writeFile(join(directory, 'counter'), '0');
  const worker = new URL('./workers/counter.ts', import.meta.url);
  const workers = Array.from({ length: processes }, () =>
    startWorker(worker, url, directory, `${rounds}`),
  );
  assert.deepEqual(await Promise.all(workers.map(ended)), Array(processes).fill(0));
  assert.equal(await readFile(join(directory, 'counter'), 'utf8'), `${processes * rounds}`);

  const fences = (await readFile(join(directory, 'fences'), 'utf8')).trimEnd().split('\n');
  const hasNone = url.startsWith('memcache:') || url.includes(',');
  if (hasNone) return;
  assert.equal(fences.length, processes * rounds);
  for (let index = 1; index < fences.length; index++) {
    assert.ok(
      Number(fences[index]) > Number(fences[index - 1]),
      `${fences.slice(index - 1, index + 1)}`,
    );
  }
}
