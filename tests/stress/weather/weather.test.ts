/** One life on each store, always with the same plan. `npm run stress weather` runs many. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { live } from './life.js';
import { planOf } from './plan.js';
import { type ServerKind, type StoreName, serverKinds } from './servers.js';

describe('an opened store in bad weather', { concurrency: true }, () => {
  for (const [store, { skip = false }] of Object.entries<ServerKind>(serverKinds)) {
    test(store, { skip }, async () => {
      assert.deepEqual(await live(planOf(store as StoreName, 1, 4)), []);
    });
  }
});
