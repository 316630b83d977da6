/**
 * A few seconds of chaos on each store. `npm run stress chaos` runs for longer. This file runs alone, since its sixteen
 * workers and their servers would starve other tests, and need answers within a second themselves.
 */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import type { Fault } from './faults.js';
import { type History, mostAtOnce } from './history.js';
import { run } from './machine.js';
import { chaos, together } from './plans.js';
import { chaosStores } from './scenes.js';

describe('a few seconds of chaos', { concurrency: 2 }, () => {
  for (const [name, kind] of Object.entries(chaosStores)) {
    // On a store with shared locks, some workers want the lock exclusively, as all of them do elsewhere.
    const plan = kind.canShare ? together : chaos;
    test(`${name}: no two exclusive leases overlap, no limit is exceeded, fences grow, and no lock is left behind`, async () => {
      const isEnough = (history: History, faults: readonly Fault[]) =>
        history.counts.granted >= 30 &&
        faults.length >= 5 &&
        (!kind.canShare || mostAtOnce(history) > 1);
      const outcome = await run(kind, plan, async ({ inflicted }, readHistory) => {
        // A busy machine needs longer to get that far.
        await delay(10_000);
        for (let left = 120; left > 0 && !isEnough(readHistory(), inflicted); left--)
          await delay(1_000);
      });
      const { history, faults, violations, mishaps, journals } = outcome;
      const problems = [...violations, ...mishaps];
      assert.deepEqual(
        problems,
        [],
        `${JSON.stringify(problems)}; the journals are in ${journals}`,
      );
      assert.ok(
        isEnough(history, faults),
        `too few leases (${history.counts.granted}), shared leases or faults (${faults.length})`,
      );
    });
  }
});
