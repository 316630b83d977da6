/** The linked list behind the local queue and the admission. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { Line, type Linked } from '../../../src/base/line.js';

interface Item extends Linked<Item> {
  readonly id: number;
}

test('a line has the same order as an array, whichever items leave, and however often', async () => {
  const step = fc.tuple(fc.constantFrom('push', 'push', 'shift', 'delete'), fc.nat());
  const property = fc.property(fc.array(step, { size: 'medium' }), (steps) => {
    const line = new Line<Item>();
    const made: Item[] = [];
    let expected: number[] = [];
    for (const [operation, index] of steps) {
      const chosen = made[index % made.length];
      if (operation === 'shift') assert.equal(line.shift()?.id, expected.shift());
      else if (operation === 'delete' && chosen) {
        line.delete(chosen);
        expected = expected.filter((id) => id !== chosen.id);
      } else {
        const item = { id: made.length };
        made.push(item);
        line.push(item);
        expected.push(item.id);
      }
      const ids: number[] = [];
      for (let item = line.first; item; item = item.next) ids.push(item.id);
      assert.deepEqual(ids, expected);
    }
  });
  await fc.assert(property, { seed: 1 });
});
