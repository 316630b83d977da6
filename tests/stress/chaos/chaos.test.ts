/** A few seconds of chaos on each store. `npm run chaos` runs for longer. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { mostAtOnce } from './history.js';
import { type Plan, type Run, run } from './machine.js';
import { chaos, together } from './plans.js';
import { type StoreKind, storeKinds } from './stores.js';

describe('a few seconds of chaos', { concurrency: 2 }, () => {
  for (const [name, kind] of Object.entries(storeKinds)) {
    // On a store with shared locks, some workers want the lock exclusively, as all of them do elsewhere.
    const plan = kind.limits ? together : chaos;
    test(`${name}: no two exclusive leases overlap, no limit is exceeded, fences grow, and no lock is left behind`, async () => {
      const { history } = await assertKept(kind, plan);
      if (kind.limits) assert.ok(mostAtOnce(history) > 1, 'no two workers have shared a lock');
    });
  }
});

async function assertKept(kind: StoreKind, plan: Plan): Promise<Run> {
  const outcome = await run(kind, plan, () => delay(20_000));
  const { history, faults, violations, mishaps, journals } = outcome;
  const hint = journals ? `the journals are in ${journals}` : undefined;
  assert.deepEqual([...violations, ...mishaps], [], hint);
  assert.ok(history.counts.granted >= 3, `${history.counts.granted} leases`);
  assert.ok(faults.length >= 3, `${faults.length} faults`);
  return outcome;
}
