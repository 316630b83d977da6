/**
 * Takes, extends and releases a lock of a FileStore (exclusively, shared, or after waiting), or cleans up its
 * directory. It reports each answer, but stops or kills itself before its nth call to the file system. Arguments:
 * directory, n, signal, `take`, `share`, `wait` or `sweep`, and the ttl in milliseconds.
 */
import fs from 'node:fs/promises';
import { syncBuiltinESMExports } from 'node:module';

const [directory = '', nth = '', signal = '', work = '', life = ''] = process.argv.slice(2);
const report = (message: unknown) =>
  new Promise<void>((resolve) => process.send?.(message, () => resolve()));

/**
 * The wall clock stands still until the process has stopped. Otherwise the lease could expire between two calls on a
 * slow machine, and the process would make fewer calls.
 */
const wallTime = Date.now;
const start = wallTime();
let hasStopped = false;
Date.now = () => (hasStopped ? wallTime() : start);

let calls = 0;
type Operation = (...args: unknown[]) => Promise<unknown>;
const operations = [
  'lstat',
  'mkdir',
  'opendir',
  'readdir',
  'rename',
  'rm',
  'rmdir',
  'unlink',
  'utimes',
];
for (const operation of [...operations, 'readFile', 'writeFile'] as (keyof typeof fs)[]) {
  const real = fs[operation] as Operation;
  const replacement: Operation = async (...args) => {
    // Only a cleanup lists the whole directory. This keeps the cleanup in the background from being counted.
    if (operation === 'opendir' && work !== 'sweep') throw new Error('no sweep here');
    if (calls++ === Number(nth)) {
      await report({ stopsBefore: operation });
      process.kill(process.pid, signal);
      hasStopped = true;
    }
    return real(...args);
  };
  Object.assign(fs, { [operation]: replacement });
}
syncBuiltinESMExports();

if (work === 'sweep') {
  const { sweep } = await import('../../../../../src/stores/file/sweep.js');
  await sweep(directory);
} else {
  const { FileStore } = await import('dlock-js/file');
  // The time for which the process is stopped counts, too.
  const store = new FileStore(directory, { timeout: 60_000 });
  const token = 'a'.repeat(32);
  const ttl = Number(life);
  if (work === 'wait') {
    const holder = 'b'.repeat(32);
    await store.acquire('import', holder, 300);
    await store.acquire('import', token, ttl, 300);
    await store.release('import', holder);
  }
  const { granted } =
    work === 'share'
      ? await store.acquireShared('import', token, ttl, 2)
      : await store.acquire('import', token, ttl);
  await report({ acquired: granted, callsToAcquire: calls });
  await report({ extended: await store.extend('import', token, ttl) });
  await report({ released: await store.release('import', token) });
}
await report({ calls });
process.disconnect?.();
