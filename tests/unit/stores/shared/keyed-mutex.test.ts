/** Running operations on the same lock one after another. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate as turn } from 'node:timers/promises';
import { runExclusive } from '../../../../src/stores/shared/keyed-mutex.js';

test('operations on one lock run in order, even after an error, and operations on other locks run at the same time', async () => {
  const seen: string[] = [];
  const operate = (path: string, name: string) =>
    runExclusive(path, async () => {
      seen.push(`${name} begins`);
      await turn();
      seen.push(`${name} ends`);
      if (name === 'a') throw new Error('a fails');
      return name;
    });
  const outcomes = await Promise.allSettled([
    operate('here', 'a'),
    operate('here', 'b'),
    operate('there', 'c'),
  ]);
  assert.deepEqual(
    outcomes.map(({ status }) => status),
    ['rejected', 'fulfilled', 'fulfilled'],
  );
  assert.deepEqual(seen, ['a begins', 'c begins', 'a ends', 'b begins', 'c ends', 'b ends']);
});
