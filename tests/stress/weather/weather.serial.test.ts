/**
 * One life on each store, always with the same plan. `npm run stress weather` runs many.
 *
 * It runs alone: in some spells, eight callers share one connection, and all must be served within `timeout`.
 */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { live } from './life.js';
import { type Plan, planOf } from './plan.js';
import { type ServerKind, type StoreName, serverKinds } from './servers.js';

/** Cuts the longest times of a plan, to keep CI short. */
function shortened(plan: Plan): Plan {
  return {
    ...plan,
    ttl: Math.min(plan.ttl, 6_000),
    timeout: Math.min(plan.timeout, 10_000),
    spells: plan.spells.map((spell) => ({ ...spell, duration: Math.min(spell.duration, 8_000) })),
  };
}

describe('an opened store in bad weather', { concurrency: true }, () => {
  for (const [store, { skip = false }] of Object.entries<ServerKind>(serverKinds)) {
    test(store, { skip }, async () => {
      assert.deepEqual(await live(shortened(planOf(store as StoreName, 1, 4))), []);
    });
  }

  const { skip } = serverKinds.mongodb;
  test('mongodb gives no request a connection that is still being opened', { skip }, async () => {
    const spells = [
      { weather: 'flapping', duration: 2_000, callers: 3 },
      { weather: 'ignored', duration: 8_000, callers: 8, hasWaiter: true },
      { weather: 'refused', duration: 2_000, callers: 1 },
    ] as const;
    assert.deepEqual(
      await live({ store: 'mongodb', seed: 2, ttl: 6_000, timeout: 5_000, delay: 10, spells }),
      [],
    );
  });
});
