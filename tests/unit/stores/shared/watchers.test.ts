/** The watches of a store, grouped by lock. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { News } from '../../../../src/store.js';
import { Watchers } from '../../../../src/stores/shared/watchers.js';

test('a function that watches twice is called twice, until both watches are closed', async () => {
  const watchers = new Watchers();
  const news: (News | undefined)[] = [];
  let left = 0;
  const wake = (each?: News) => news.push(each);
  const watch = () =>
    watchers.watch(
      'import',
      wake,
      () => {},
      () => left++,
    );
  const [one, two] = [await watch(), await watch()];
  watchers.wake('import', { after: 5 });
  watchers.wake('other');
  assert.deepEqual(news, [{ after: 5 }, { after: 5 }]);
  await one[Symbol.asyncDispose]();
  await one[Symbol.asyncDispose]();
  watchers.wakeAll();
  assert.equal(news.length, 3);
  assert.equal(left, 0);
  await two[Symbol.asyncDispose]();
  assert.equal(left, 1);
  assert.equal(watchers.isEmpty, true);
});

test('if the store cannot subscribe to a lock, the watch fails', async () => {
  const watchers = new Watchers();
  let left = 0;
  const deaf = watchers.watch(
    'import',
    () => {},
    () => Promise.reject(new Error('deaf')),
    () => left++,
  );
  assert.equal(watchers.has('import'), true);
  await assert.rejects(deaf, /deaf/);
  assert.equal(watchers.has('import'), false);
  assert.equal(left, 1);
});

test('a function that throws does not keep the others from being called', async (t) => {
  const watchers = new Watchers();
  const thrown = new Error('thrown');
  const uncaught: unknown[] = [];
  const others = process.listeners('uncaughtException');
  process.removeAllListeners('uncaughtException');
  process.on('uncaughtException', (error) => uncaught.push(error));
  t.after(() => {
    process.removeAllListeners('uncaughtException');
    for (const listener of others) process.on('uncaughtException', listener);
  });
  let woken = 0;
  await watchers.watch('import', () => {
    throw thrown;
  });
  await watchers.watch('import', () => woken++);
  watchers.wake('import');
  assert.equal(woken, 1);
  await new Promise(setImmediate);
  assert.deepEqual(uncaught, [thrown]);
});
