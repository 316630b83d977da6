/** Stores for tests with two servers. They share a directory, but no memory, like the stores of two processes. */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after } from 'node:test';
import { FileStore } from '../../src/stores/file/index.js';

const root = await mkdtemp(join(tmpdir(), 'dlock-examples-'));
after(() => rm(root, { recursive: true, maxRetries: 10 }));
let directories = 0;

/** A path for a new directory, which is deleted after the tests. */
export function ownDirectory(): string {
  return join(root, String(directories++));
}

/** Two stores on a new directory. */
export function twoStores(): [FileStore, FileStore] {
  const directory = ownDirectory();
  return [new FileStore(directory), new FileStore(directory)];
}
